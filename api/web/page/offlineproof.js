// The script of a proof. It asks for the document, and compares it with the receipt that the file has.

import { Damage } from "./batch.js";
import { checkFile } from "./check.js";
import { fill, h, setText } from "./dom.js";
import { parseGenesis } from "./finality.js";
import { batchOf, batchSummary, count, recordOf } from "./format.js";
import { cutPart } from "./prooffile.js";
import { receiptForm } from "./receiptview.js";
import { recordedLine } from "./verdictview.js";

/**
 * Says what a proof claims to be about, and what the user has to give: a "document", a "folder", a "log" or "".
 * The proof of a text or a line has that text, so it needs nothing.
 * @param {import("./check.js").Checked} checked
 */
function subjectOfProof({ v, batch }) {
  const items = batch instanceof Damage ? null : batch;
  const data = v?.receipt?.transaction.data ?? "";
  const [root, { file, text = "" }] = [batchOf(data), recordOf(data)];
  const name = file?.name ?? items?.item;
  if (name) return { title: `Proof for ${name}`, wanted: "document", text: "" };
  if (root?.files) return { title: `Proof for ${batchSummary(root)}`, wanted: "folder", text: "" };
  const title = items?.leaf ? `Proof for line ${count(items.number)} of a log` : "Proof for a log";
  const line = recordedLine(items);
  if (line !== null) return { title, wanted: "", text: v?.consistent ? line : "" };
  if (root) return { title, wanted: "log", text: "" };
  return { title: "Proof of a record", wanted: "", text: v?.consistent ? text : "" };
}

/**
 * Takes files that are dropped beside the fields. The browser would show them in place of the page.
 * @param {(files: File[]) => void} use
 */
function dropAnywhere(use) {
  const isOutside = (/** @type {DragEvent} */ e) => !(e.target instanceof Element && e.target.closest(".drop"))
    && Boolean(e.dataTransfer?.types.includes("Files"));
  document.addEventListener("dragover", (e) => { if (isOutside(e)) e.preventDefault(); });
  document.addEventListener("drop", (e) => {
    if (!isOutside(e)) return;
    e.preventDefault();
    use([...e.dataTransfer?.files ?? []]);
  });
}

/** @param {string} id */
function partOfPage(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

async function startProof() {
  const data = partOfPage("parts").textContent ?? "";
  const proof = new Blob(["<html>", data]); // as other checkers read this file
  const genesis = await parseGenesis(cutPart(data, "GENESIS").content);
  const { title, wanted, text } = subjectOfProof(await checkFile(proof, {}, { genesis, recoveries: [] }, null));
  const { out, check, parts, useFiles } = receiptForm({ genesis, factsOf: async () => ({}) }, {
    label: wanted === "folder" ? "Drop the folder here, or choose one of its files" : `Choose the ${wanted || "file"}, or drop it here`,
    folders: wanted === "folder",
  });
  setText(partOfPage("title"), title);
  document.title = partOfPage("title").textContent ?? "";
  fill(partOfPage("place"),
    wanted !== "" && [h("p", {}, `Is your copy of the ${wanted} the one on record? This page compares them, and sends nothing.`), parts.file],
    text !== "" && h("pre", { class: "text", tabindex: "0", role: "group", "aria-label": "Recorded text" }, text),
    h("section", { id: "outcome" }, h("h2", { class: "hidden" }, "Verdict"), out));
  fill(partOfPage("fingerprint"),
    h("p", {}, "Ask a second member of the chain ", h("b", {}, genesis.name), " for its hash. It must be this one:"),
    h("p", {}, h("code", { id: "chainhash" }, (genesis.hash.match(/.{8}/g) ?? []).map((group) => h("span", {}, group)))));
  const more = partOfPage("more");
  more.hidden = false;
  fill(more, more.firstChild, wanted === "" && parts.file, parts.others);
  dropAnywhere((files) => {
    if (wanted === "") more.setAttribute("open", ""); // the field, which says if it refuses the files, is there
    useFiles(files);
  });
  await check(proof);
}

startProof().catch((/** @type {Error} */ error) => fill(partOfPage("place"),
  h("p", { class: "error", role: "alert" }, `This proof was cut off or changed: ${error.message}. Ask for another copy.`)));
