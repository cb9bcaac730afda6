// The form for what must be on record: a file, a folder or a text, its name, its subject and its signer.

import { fill, h } from "./dom.js";
import { cannotRead, dropZone } from "./drop.js";
import { copyOf } from "./folder.js";
import { plural } from "./format.js";

/** @typedef {import("./verdict.js").Demands} Demands */

const ACCEPT_LABELS = {
  stolen: "The key was reported stolen",
  erased: "Files or lines were erased",
  log_restarted: "The log was recorded again",
  log_forked: "The log has two branches",
};

/**
 * Returns a field with its label.
 * @param {string} tag @param {string} label @param {Record<string, any>} attributes
 * @param {(field: HTMLInputElement) => void} entered
 */
function demandField(tag, label, attributes, entered) {
  const field = /** @type {HTMLInputElement} */ (h(tag, {
    autocomplete: "off", spellcheck: "false", ...attributes, input: () => entered(field),
  }));
  return attributes.type === "checkbox" ? [h("label", {}, field, " ", label)] : [h("label", { for: attributes.id }, label), field];
}

/**
 * Returns the form, which has the user's demands as fields. It calls one function of changed: content for another
 * file or folder, items for a demand on the items of a batch, and record for any other.
 * @param {Record<"content" | "items" | "record", () => void>} changed
 * @param {(files: File[]) => void} useSeveral gets files that are dropped together
 * @param {{label: string, folders: boolean}} [field] for the file
 */
export function demandsForm(changed, useSeveral, field = { label: "Choose the file, or drop a file or folder here", folders: true }) {
  const out = h("div", { role: "status", id: "filefound" });
  const path = /** @type {HTMLInputElement} */ (h("input", {
    type: "text", id: "filepath", autocomplete: "off", spellcheck: "false", change: () => {
      if (demands.content && "path" in demands.content) demands.content.path = path.value || demands.content.name;
      changed.items();
    },
  }));
  const where = h("div", { hidden: true }, h("label", { for: "filepath" }, "Path of the file, with / between its folders"), path,
    h("p", { class: "about" }, "A browser shows only the name. Add the folders to compare the file with that very path."));
  const demands = {
    fileForm: h("div", { class: "demands" }), otherForm: h("div", { class: "demands" }),
    content: /** @type {Demands["content"]} */ (null), busy: false,
    text: "", name: "", subject: "", exclude: "", complete: false, from: "", trusted: "", accept: /** @type {string[]} */ ([]),
    askForPath: (/** @type {boolean} */ ask) => {
      where.hidden = !ask || !demands.content || "entries" in demands.content;
    },
    useFile: (/** @type {File} */ file) => { use(copyOf(file, file.name), file.name); },
    refuse: (/** @type {string} */ name, /** @type {string} */ why) => { use(Promise.reject(new Error(why)), name); },
  };
  let latest = 0;
  /** @type {(reading: Promise<Demands["content"]> | null, name: string) => Promise<void>} */
  const use = async (reading, name) => {
    const mine = ++latest;
    [demands.busy, demands.content, where.hidden, path.value] = [true, null, true, name];
    fill(out, reading && h("p", { class: "quiet" }, `Reading ${name}…`));
    changed.content(); // the old verdict is not about this content
    const content = await reading?.catch((error) => cannotRead(name, error)) ?? null;
    if (mine !== latest) return;
    [demands.busy, demands.content] = [false, content instanceof Element ? null : content];
    fill(out, content instanceof Element ? content : content && h("p", { class: "note" },
      "entries" in content ? `${name} has ${plural(content.entries.length, "file")}. A browser cannot show its symbolic links.`
        : [name, h("span", { class: "sum" }, " has the SHA-256 ", h("code", {}, content.sha256))],
      " ", h("button", { type: "button", class: "small", click: () => use(null, "") }, "Remove")));
    changed.content();
  };
  /** @type {(key: keyof Demands, then: () => void) => (field: HTMLInputElement) => void} */
  const set = (key, then) => (field) => {
    Object.assign(demands, { [key]: field.type === "checkbox" ? field.checked : field.value });
    then();
  };
  fill(demands.fileForm,
    dropZone("thefile", field.label, demands.useFile, { useFolder: field.folders ? use : undefined, useSeveral }), out, where);
  fill(demands.otherForm,
    demandField("input", "Address or organisation that must have signed the record",
      { type: "text", id: "from", placeholder: "12D3KooW… or a name" }, set("from", changed.record)),
    h("details", { id: "moredemands" }, h("summary", {}, "Compare a text, or require more"),
      demandField("textarea", "Text or line that must be on record", { id: "demandtext", rows: 2 }, set("text", changed.items)),
      demandField("input", "Name on record; in an archive, the path", { type: "text", id: "demandname" }, set("name", changed.items)),
      demandField("input", "Subject of the record", { type: "text", id: "demandsubject" }, set("subject", changed.record)),
      demandField("input", "Files of a folder to leave out", { type: "text", id: "demandexclude", placeholder: ".DS_Store, ._*" },
        set("exclude", changed.items)),
      demandField("input", "No file or line may be erased", { type: "checkbox", id: "demandcomplete" }, set("complete", changed.record))),
    h("details", { id: "accepted" }, h("summary", {}, "Accept a finding whose reason you know"),
      Object.entries(ACCEPT_LABELS).flatMap(([code, label]) => demandField("input", `${label} (${code})`, { type: "checkbox", id: "accept" + code }, (box) => {
        demands.accept = box.checked ? [...demands.accept, code] : demands.accept.filter((other) => other !== code);
        changed.record();
      }))));
  return demands;
}
