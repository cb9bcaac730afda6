// The comparison of a folder, a file or a log with its receipt file (protocol §9.4).

import { compareFile, rejectFile, sameBaseName } from "./archivefile.js";
import { compareFolder, findEntry, isGap } from "./archivefolder.js";
import { ARCHIVE, BatchReader, ERASED, ITEM, LOG, readItem, sumOf } from "./batch.js";
import { utf8 } from "./bytes.js";
import { compareLog, findLine } from "./comparelog.js";
import { comparableName, sameName } from "./content.js";
import { textParts } from "./input.js";

/**
 * @typedef {import("./batch.js").Leaf} Leaf
 * @typedef {import("./verdict.js").Demands} Demands
 * @typedef {{name: string, sha256: string, size: number, path: string, blob: Blob}} Copy a file of the user, and where
 *   it is. The path is "" if that is not known.
 * @typedef {"changed" | "missing" | "new" | "unreadable" | "left_out"} Change
 * @typedef {{change: Change, path?: string, line?: number}} Difference
 * @typedef {{kind: "text" | "notAFolder" | "noSuchFile"} | {kind: "file", path: string, equal: string}
 *   | {kind: "line", change: Change, line: number, want: Leaf, got: Leaf | null}} Mismatch why the user's text or copy is
 *   not on record. equal is an item with the content of the file, or "". got is null if the log has ended.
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
 * @property {Leaf | null} leaf of the proof of one item
 * @property {number} number of that item, from 1
 * @property {number | null} files how many of the archive were compared, if a folder was
 * @property {string[]} ignored the patterns of the folder's own file, whose files were not compared
 * @property {string[]} excluded the same for the patterns of the user
 * @property {string} compression of the user's log, if the page cannot unpack it
 * @property {Mismatch[]} mismatches
 * @property {Difference[]} differences
 * @property {import("./comparelog.js").LogFacts} log
 */

/** @param {string} format @returns {Comparison} */
function newComparison(format) {
  return {
    format, receipt: null, items: 0, erased: 0, erasedLines: [], unproved: 0, item: "", renamed: false, rival: "",
    doubtful: false, named: false, leaf: null, number: 0, files: null, ignored: [], excluded: [], compression: "",
    mismatches: [], differences: [],
    log: { grownAfter: null, longer: 0, recorded: 0, waiting: [], repeated: [], restarted: false, cutLine: 0 },
  };
}

/**
 * Counts the differences of some kinds.
 * @param {Comparison} c @param {...Change} changes
 */
export function countOf({ differences }, ...changes) {
  return differences.filter((d) => changes.includes(d.change)).length;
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
  if (text && r.format === ARCHIVE) c.mismatches.push({ kind: "text" });
  if (content && "entries" in content) {
    if (r.format === LOG) c.mismatches.push({ kind: "notAFolder" });
    else await compareFolder(c, nextFile, content, file, exclude);
  } else if (content) {
    await (r.format === ARCHIVE ? compareFile(c, nextFile, content, name) : compareLog(c, r, next, content));
  }
  while (await next());
  await r.finish();
  Object.assign(c, { receipt: r.receipt?.raw ?? null, items: r.items, erased: r.erased });
  if (r.format === LOG) {
    const [{ waiting, repeated, restarted, cutLine }, { after = 0, lines = 0 }] = [r, r.receipt?.batch ?? {}];
    Object.assign(c.log, { recorded: after + lines, waiting, repeated, restarted, cutLine });
    c.unproved = r.items - r.provedItems();
  }
  return c;
}

/**
 * Compares the proof of one item. It throws a Damage if the proof does not hold.
 * @param {Blob} file @param {Demands} demands
 */
export async function compareItem(file, { content, text, name = "" }) {
  const { leaf, number, receipt, restarted } = await readItem(file);
  const { path } = leaf;
  const c = { ...newComparison(ITEM), receipt, items: 1, item: path, leaf, number, named: sameName(path, name) };
  c.log.restarted = restarted;
  if (text && (path || sumOf({ ...leaf, line: utf8(text) }) !== sumOf(leaf))) c.mismatches.push({ kind: "text" });
  if (content && "entries" in content) {
    if (path) await findEntry(c, leaf, content);
    else c.mismatches.push({ kind: "notAFolder" });
  } else if (content && path) {
    c.renamed = content.path !== "" && !sameBaseName(content.path, path);
    if (`${content.size}:${content.sha256}` !== leaf.sum) rejectFile(c, path, "");
  } else if (content) {
    await findLine(c, leaf, number, content);
  }
  return c;
}
