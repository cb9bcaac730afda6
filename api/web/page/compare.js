// The comparison of a folder, a file or a log with its receipt file (protocol §9.4).

import { compareFile, rejectFile, sameBaseName } from "./archivefile.js";
import { compareFolder, findEntry, isGap } from "./archivefolder.js";
import { ARCHIVE, BatchReader, ERASED, ITEM, LOG, readItem, sumOf } from "./batch.js";
import { utf8 } from "./bytes.js";
import { compareLog, findLine } from "./comparelog.js";
import { comparableName, quoted, sameName } from "./content.js";
import { batchSummary, plural } from "./format.js";
import { textParts } from "./input.js";
import { quoteLine } from "./linecause.js";

/**
 * @typedef {import("./batch.js").Leaf} Leaf
 * @typedef {import("./verdict.js").Demands} Demands
 * @typedef {{name: string, sha256: string, size: number, path: string, blob: Blob}} Copy a file of the user, and where
 *   it is
 * @typedef {"changed" | "missing" | "new" | "unreadable" | "left_out"} Change
 * @typedef {{change: Change, path?: string, line?: number}} Difference
 * @typedef {object} Comparison
 * @property {string} format
 * @property {Uint8Array | null} receipt the one that decides
 * @property {number} items
 * @property {number} erased
 * @property {number[]} erasedLines the first numbers, if a log was compared
 * @property {number} unproved the last lines of a log, which have no receipt yet
 * @property {string} item the recorded path, if the comparison is about one file
 * @property {boolean} renamed the user's file has another name than item
 * @property {string} rival another path for which the file may stand, and from whose content it differs
 * @property {boolean} doubtful rival is likelier than item
 * @property {boolean} named an item has the demanded name
 * @property {string} subject what is on record
 * @property {string} excluded the words that name the patterns whose files were not compared, or ""
 * @property {boolean} noFile they leave no file of the archive
 * @property {string} mismatch why the user's copy is not, unless differences says it
 * @property {Difference[]} differences
 * @property {import("./comparelog.js").LogFacts} log
 * @property {string[]} notes sentences for the basis
 */

/** @param {string} format @returns {Comparison} */
function newComparison(format) {
  return {
    format, receipt: null, items: 0, erased: 0, erasedLines: [], unproved: 0, item: "", renamed: false, rival: "",
    doubtful: false, named: false, subject: "", mismatch: "", differences: [], notes: [], excluded: "", noFile: false,
    log: { grownAfter: null, repeated: [], cutLine: 0 },
  };
}

/**
 * Compares the receipt file of an archive or a log. It throws a Damage if its lines do not fit together.
 * @param {Blob} file @param {Demands} demands @param {import("./batch.js").Trust} trust
 * @param {(items: number) => void} progress is called often, and may throw to end the work
 */
export async function compareBatch(file, { content, text, name = "", exclude }, trust, progress) {
  const r = new BatchReader(textParts(file), trust);
  await r.start();
  const c = newComparison(r.format);
  const demanded = comparableName(name);
  const next = async () => {
    progress(r.items);
    const leaf = await r.next();
    if (demanded && leaf?.path && !isGap(leaf)) c.named ||= comparableName(leaf.path) === demanded;
    return leaf;
  };
  const nextFile = async () => {
    let leaf = await next();
    while (leaf === ERASED) leaf = await next();
    return leaf;
  };
  if (text) {
    c.mismatch = "the receipt file records no single text: compare a file with it, or use the proof of one line";
  } else if (content && "entries" in content) {
    if (r.format === LOG) c.mismatch = `${content.name} is a folder, but the receipt file records a log`;
    else await compareFolder(c, nextFile, content, file, exclude);
  } else if (content) {
    await (r.format === ARCHIVE ? compareFile(c, nextFile, content, name) : compareLog(c, r, next, content));
  }
  while (await next());
  await r.finish();
  Object.assign(c, { receipt: r.receipt?.raw ?? null, items: r.items, erased: r.erased });
  if (r.format === LOG) {
    Object.assign(c.log, { repeated: r.repeated, cutLine: r.cutLine });
    c.unproved = r.items - r.provedItems();
    c.subject = content ? `${content.name} with ${plural(r.items, "line")}` : `a log of ${plural(r.provedItems(), "line")}`;
  }
  if (r.receipt) c.subject ||= batchSummary(r.receipt.batch);
  return c;
}

/**
 * Compares the proof of one item. It throws a Damage if the proof does not hold.
 * @param {Blob} file @param {Demands} demands
 */
export async function compareItem(file, { content, text, name = "" }) {
  const { leaf, number, receipt } = await readItem(file);
  const { path } = leaf;
  const c = { ...newComparison(ITEM), receipt, items: 1, item: path, named: sameName(path, name) };
  const hash = `with SHA-256 ${leaf.sum.split(":")[1]}`;
  if (!content) {
    c.subject = path ? `a file ${quoted(path)} ${hash}` : `line ${number} of a log, ${leaf.line ? quoteLine(leaf.line) : hash},`;
  } else if (!("entries" in content)) {
    c.subject = path ? `${content.name}, as ${quoted(path)},` : `line ${number} of ${content.name}`;
    c.renamed = path !== "" && !sameBaseName(content.path, path);
    if (!path) await findLine(c, leaf, number, content);
    else if (`${content.size}:${content.sha256}` !== leaf.sum) rejectFile(c, content, path);
  } else if (path) {
    c.subject = `the file ${quoted(path)} of ${content.name}`;
    await findEntry(c, leaf, content);
  } else {
    c.mismatch = `${content.name} is a folder, but the receipt file records a line`;
  }
  if (text && (path || sumOf({ ...leaf, line: utf8(text) }) !== sumOf(leaf))) {
    c.mismatch = `the text ${quoted(text, 60)} is not the item on record`;
  }
  return c;
}
