// The row of a receipt or a proof, and its verdicts on the user's documents.

import { ARCHIVE, BatchReader, Damage } from "./batch.js";
import { canonical } from "./canonical.js";
import { checkFile, concludeChecked } from "./check.js";
import { firstLine, toneOf } from "./conclusion.js";
import { fill, h } from "./dom.js";
import { recordOf } from "./format.js";
import { textParts } from "./input.js";
import { awaitReceipt, ownRecord } from "./lookup.js";
import { nodeChain } from "./nodefacts.js";
import { actionButton, Unreadable } from "./row.js";
import { saveAs } from "./ui.js";
import { showVerdict } from "./verdictview.js";

/**
 * @typedef {import("./row.js").Row} Row
 * @typedef {import("./field.js").Field} Field
 * @typedef {import("./verdict.js").Demands} Demands
 * @typedef {{name: string, drop: number, row: Row, file: Blob, about?: import("./format.js").RecordedFile, extra?: HTMLElement,
 *   verdicts: Map<Row, Verdict>}} Receipt verdicts has one for each compared document, or one for its own row
 */

/** A verdict as one line, or with all its details. These have ids, so the page shows one at a time in that form. */
export class Verdict {
  /** @param {Field} field @param {import("./check.js").Checked} checked @param {Demands} demands */
  constructor(field, checked, demands) {
    this.field = field;
    this.checked = checked;
    this.demands = demands;
    this.element = h("div", {});
    this.tone = "";
    this.fold();
  }

  fold() {
    const found = concludeChecked(this.checked, this.demands);
    this.tone = toneOf(found);
    fill(this.element, h("div", { class: "verdict " + this.tone }, h("p", { class: "lead " + this.tone }, firstLine(found))),
      h("p", {}, actionButton("small", "Show the details", () => this.unfold())));
  }

  unfold() {
    this.field.unfolded?.fold();
    this.field.unfolded = this;
    const shown = showVerdict(this.checked, this.demands);
    fill(this.element, shown.element);
    shown.reveal();
  }
}

/**
 * Checks a receipt against the node's chain. No genesis file of the user counts, because a forger would send one too.
 * @param {Field} field @param {Blob} file @param {Demands["content"]} content @param {(items: number) => void} progress
 */
export async function verdictOn(field, file, content, progress) {
  const chain = await nodeChain();
  const demands = { content, text: "", name: "", subject: "", complete: false, from: "", trusted: "" };
  return new Verdict(field, await checkFile(file, demands, { genesis: chain.genesis, recoveries: [] }, chain, progress), demands);
}

/**
 * Returns the sender and the batch of an archive's receipt file that lacks only its receipt, or null.
 * @param {Blob} file
 */
async function unfinishedArchive(file) {
  const r = new BatchReader(textParts(file), { genesis: null, recoveries: [] });
  try {
    await r.start();
    while (await r.next());
  } catch (error) {
    if (error instanceof Damage) return null;
    throw error;
  }
  const lacksOnlyReceipt = r.format === ARCHIVE && !r.receipt && r.waiting.length === 1 && r.cutLine === 0;
  return lacksOnlyReceipt ? { from: r.from, data: canonical(r.waiting[0]) } : null;
}

/**
 * Reads a receipt. If it is the unfinished receipt file of an archive, the node's receipt completes it.
 * @param {Field} field @param {Row} row @param {File} given @param {AbortSignal} signal @returns {Promise<Receipt>}
 */
export async function readReceipt(field, row, given, signal) {
  const progress = row.work("Checking…");
  const { v, batch } = (await verdictOn(field, given, null, progress)).checked;
  const receipt = { name: given.name, drop: row.drop, row, file: /** @type {Blob} */ (given), verdicts: new Map() };
  const open = batch && !v && await unfinishedArchive(given);
  if (!open) return { ...receipt, about: batch || !v?.receipt ? undefined : recordOf(v.receipt.transaction.data).file };
  const { record, behind } = await ownRecord(open.data, open.from);
  if (!record) {
    throw new Unreadable(given.name, new Error("this receipt file is unfinished, and the node has no record of its root"
      + `${behind ? ", but may be out of date" : ""}. To record the folder, drop it and press Record.`));
  }
  const parts = [];
  for await (const part of textParts(given)) parts.push(part);
  const end = parts.at(-1)?.at(-1) === 10 ? "" : "\n";
  const file = new Blob([...parts, end, await awaitReceipt(field.app.live, record.id, signal), "\n"]);
  const name = given.name.replace(/(\.unfinished.*|\.\w+)$/, "") + ".receipt.jsonl";
  fill(row.notes, h("p", {}, "The file was unfinished, so the page has added the receipt from the node."));
  return { ...receipt, file, extra: actionButton("primary save", "Save the receipt file", () => saveAs(name, file)) };
}
