// Fields on which files and folders can be dropped.

import { h } from "./dom.js";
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

/**
 * Returns a field for one file. With useFolder, it also takes a folder.
 * @param {string} id
 * @param {string} label
 * @param {(file: File) => any} use
 * @param {(folder: Promise<import("./folder.js").Folder>, name: string) => any} [useFolder]
 */
export function dropZone(id, label, use, useFolder) {
  let listed = (/** @type {File[]} */ _files) => {};
  // During a drag, this field covers the zone, so that the browser lists a dropped folder. Chromium gives scripts
  // no list in a page that is a file, or one without names that it finds unsafe.
  const cover = useFolder && fileField({
    class: "cover", webkitdirectory: true, tabindex: "-1", "aria-label": "Drop a folder", cancel: () => listed([]),
  }, (files) => listed(files));
  const over = (/** @type {DragEvent} */ e) => {
    if (e.target !== cover) e.preventDefault();
    zone.classList.add("dragging");
  };
  /** @type {HTMLElement} */
  const zone = h("div", { class: "drop", dragenter: over, dragover: over, dragleave: (/** @type {DragEvent} */ e) => {
    if (!zone.contains(/** @type {Node | null} */ (e.relatedTarget))) zone.classList.remove("dragging");
  }, drop: (/** @type {DragEvent} */ e) => {
    window.setTimeout(() => zone.classList.remove("dragging")); // after the browser has used the cover
    const item = [...e.dataTransfer?.items ?? []].find(({ kind }) => kind === "file");
    const entry = item?.webkitGetAsEntry();
    if (e.target === cover && entry?.isDirectory) { // a large folder takes a while
      useFolder?.(new Promise((done) => { listed = done; }).then(folderOf), entry.name);
      return;
    }
    e.preventDefault();
    const file = item?.getAsFile();
    if (file) use(file);
  } },
    h("label", { for: id }, label), fileField({ id }, ([file]) => file && use(file)),
    cover && [
      h("label", { for: id + "s" }, "Or choose a folder"),
      fileField({ id: id + "s", webkitdirectory: true },
        (files) => useFolder(Promise.resolve(files).then(folderOf), files[0]?.webkitRelativePath.split("/")[0] ?? "the folder")),
      cover,
    ]);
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
