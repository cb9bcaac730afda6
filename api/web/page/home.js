// The view Records: one field for everything that people have, above the newest records.

import { fill, h } from "./dom.js";
import { Field } from "./field.js";
import { noRecord, subjectForm } from "./history.js";
import { readHash } from "./input.js";
import { newestRecords } from "./listing.js";
import { recordsOfHash } from "./recordfile.js";
import { ifMined, traits } from "./traits.js";
import { section } from "./ui.js";

/** @type {Field | undefined} */
let field;

/** @type {import("./main.js").View} */
export async function show(app, main, [part, text = ""], signal) {
  if (part === "find") return showHash(app, main, readHash(text) || text);
  const own = field ??= new Field(app);
  own.writer.dropAnsweredOffer();
  const newest = newestRecords(app, signal);
  if (part === "search") {
    newest.search(text);
    return fill(main, h("h1", { tabindex: "-1" }, "Records"), newest.element);
  }
  fill(main,
    h("h1", { tabindex: "-1" }, traits.ended ? "Check a document" : "Check or record a document"),
    h("p", { class: "about" }, "A record proves that a document existed at a certain time, and that nobody has changed it since."),
    own.element, newest.element,
    h("div", { class: "others" },
      !traits.ended && h("details", {}, h("summary", {}, "Record a text"), textForm(own)),
      h("details", {}, h("summary", {}, "Show the history of a subject"), subjectForm()),
      h("p", {}, h("a", { href: "#/receipt" }, "Check a receipt with more options"))));
  // Otherwise the browser opens a file that misses the field, in place of the page.
  const missed = (/** @type {DragEvent} */ e) => {
    if (own.zone.contains(/** @type {Node} */ (e.target)) || !e.dataTransfer?.types.includes("Files")) return;
    e.preventDefault();
    if (e.type === "drop" && e.dataTransfer.files.length > 0) own.addFiles([...e.dataTransfer.files]);
  };
  window.addEventListener("dragover", missed, { signal });
  window.addEventListener("drop", missed, { signal });
}

/** @param {import("./main.js").App} app @param {HTMLElement} main @param {string} sha256 */
async function showHash(app, main, sha256) {
  const { records, behind, shown } = await recordsOfHash(app, sha256);
  fill(main, h("h1", { tabindex: "-1" }, "Records"), h("div", { id: "found" }, section("Records of a hash", "",
    records.length === 0 && noRecord("No block on this node’s best chain records this hash", behind), ...shown)));
}

/** @param {Field} own */
function textForm(own) {
  const data = /** @type {HTMLTextAreaElement} */ (h("textarea", { id: "data", rows: 4, required: true }));
  const fee = /** @type {HTMLInputElement} */ (h("input", { id: "fee", type: "number", min: 0, step: 1, inputmode: "numeric" }));
  const refusal = h("p", { class: "caution", role: "alert", hidden: true }, "You cannot record yet. See the box about your key above.");
  return h("form", {
    submit: (/** @type {Event} */ e) => {
      e.preventDefault();
      refusal.hidden = own.writer.mayWrite;
      if (!own.writer.mayWrite) return;
      own.addText(data.value, fee.value === "" ? undefined : Number(fee.value));
      data.value = "";
    },
  },
    h("label", { for: "data" }, "Text to record. Everybody on this chain can read it, and nobody can delete it."), data,
    !traits.organisations && [h("label", { for: "fee" }, `Fee for the ${ifMined("miner", "validator")}, in coins (optional)`), fee, h("br")],
    refusal, h("button", { class: "primary", id: "record" }, "Sign and record"));
}
