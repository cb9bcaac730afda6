// Fields on which files and folders can be dropped.

import { h, setText } from "./dom.js";
import { folderOf } from "./folder.js";

/**
 * Returns a field for files, which passes them on and forgets them.
 * @param {Record<string, any>} attributes @param {(files: File[]) => void} chosen
 */
function fileField(attributes, chosen) {
  return h("input", { type: "file", ...attributes, change: (/** @type {Event} */ e) => {
    const field = /** @type {HTMLInputElement} */ (e.target);
    chosen([...field.files ?? []]);
    field.value = "";
  } });
}

/** @param {DragEvent} e */
function filesOf(e) {
  return [...e.dataTransfer?.items ?? []].filter(({ kind }) => kind === "file");
}

/**
 * Returns a field for one file. With useFolder it also takes a folder, and with useSeveral several files. It says so
 * if it does not take what was dropped.
 * @param {string} id
 * @param {string} label
 * @param {(file: File) => any} use
 * @param {{useFolder?: (folder: Promise<import("./folder.js").Folder>, name: string) => any,
 *   useSeveral?: (files: File[]) => any, title?: string, about?: string, folderLabel?: string}} [more]
 */
export function dropZone(id, label, use, more = {}) {
  const { useFolder, useSeveral, title, about, folderLabel = "Or choose a folder" } = more;
  const refusal = h("p", { class: "error", role: "alert", hidden: true });
  const refuse = (/** @type {string} */ why) => {
    setText(refusal, why);
    refusal.hidden = why === "";
  };
  const take = (/** @type {File[]} */ files) => {
    refuse("");
    if (files.length === 1) use(files[0]);
    else if (files.length === 0) refuse("That was no file, so the page has not used it. Save it, and drop the file.");
    else if (useSeveral) useSeveral(files);
    else refuse(`You dropped ${files.length} files, and the page has used none. Drop one at a time.`);
  };
  /** @type {(files: Promise<File[]>, name: string) => void} */
  const takeFolder = (files, name) => {
    refuse("");
    useFolder?.(files.then(folderOf), name);
  };
  let listed = (/** @type {File[]} */ _files) => {};
  // During a drag, this field covers the zone, so that the browser lists a dropped folder. Chromium gives scripts
  // no list in a page that is a file, or one without names that it finds unsafe.
  const cover = useFolder && fileField({
    class: "cover", webkitdirectory: true, tabindex: "-1", "aria-label": "Drop a folder", cancel: () => listed([]),
  }, (files) => listed(files));
  const over = (/** @type {DragEvent} */ e) => {
    const single = filesOf(e).length === 1;
    if (e.target !== cover || !single) e.preventDefault(); // the cover would refuse anything else without a word
    zone.classList.add("dragging");
  };
  /** @type {HTMLElement} */
  const zone = h("div", { class: "drop", dragenter: over, dragover: over, dragleave: (/** @type {DragEvent} */ e) => {
    if (!zone.contains(/** @type {Node | null} */ (e.relatedTarget))) zone.classList.remove("dragging");
  }, drop: (/** @type {DragEvent} */ e) => {
    window.setTimeout(() => zone.classList.remove("dragging")); // after the browser has used the cover
    const items = filesOf(e);
    const entry = items.length === 1 ? items[0].webkitGetAsEntry() : null;
    if (e.target === cover && entry?.isDirectory) { // a large folder takes a while
      takeFolder(new Promise((done) => { listed = done; }), entry.name);
      return;
    }
    e.preventDefault();
    take(items.flatMap((item) => item.getAsFile() ?? []));
  } },
    title && h("p", { class: "title" }, title), about && h("p", { class: "quiet" }, about),
    h("label", { for: id }, label), fileField({ id, multiple: Boolean(useSeveral) }, (files) => files.length > 0 && take(files)),
    cover && [
      h("label", { for: id + "s" }, folderLabel),
      fileField({ id: id + "s", webkitdirectory: true },
        (files) => takeFolder(Promise.resolve(files), files[0]?.webkitRelativePath.split("/")[0] ?? "the folder")),
      cover,
    ],
    refusal);
  return zone;
}

/**
 * Returns the message that a file or folder cannot be used.
 * @param {string} name @param {unknown} error
 */
export function cannotRead(name, error) {
  const why = error instanceof DOMException
    ? "it is a folder, has changed, or the browser may not open it. Choose it again."
    : /** @type {Error} */ (error).message;
  return h("p", { class: "error", role: "alert" }, `Cannot read ${name}: ${why}`);
}
