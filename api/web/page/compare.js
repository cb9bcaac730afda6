// The comparison of a folder, a file or a log with its receipt file (protocol §9.4).

import { compareFile, rejectFile, sameBaseName } from "./archivefile.js";
import { compareFolder, findEntry } from "./archivefolder.js";
import { ARCHIVE, BatchReader, ERASED, ITEM, LOG, readItem, sumOf } from "./batch.js";
import { toHex, utf8 } from "./bytes.js";
import { comparableName, quoted, sameName } from "./content.js";
import { batchSummary, plural } from "./format.js";
import { fileParts, textParts } from "./input.js";
import { lineSums } from "./lines.js";

/**
 * @typedef {import("./batch.js").Leaf} Leaf
 * @typedef {import("./verdict.js").Demands} Demands
 * @typedef {{name: string, sha256: string, size: number, path: string, blob: Blob}} Copy a file of the user, and where
 *   it is
 * @typedef {"changed" | "missing" | "new" | "unreadable"} Change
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
 * @property {string} mismatch why the user's copy is not, unless differences says it
 * @property {Difference[]} differences
 * @property {string[]} notes sentences for the basis
 */

const NAMED_LINES = 10; // of the erased ones
const LOOK_AHEAD = 1000; // lines after a difference that tell its kind

/** The user's log cannot be read. The message is its name. */
export class UnreadableLog extends Error {}

/** @param {string} format @returns {Comparison} */
function newComparison(format) {
  return {
    format, receipt: null, items: 0, erased: 0, erasedLines: [], unproved: 0, item: "", renamed: false, rival: "",
    doubtful: false, named: false, subject: "", mismatch: "", differences: [], notes: [],
  };
}

/**
 * Compares the receipt file of an archive or a log. It throws a Damage if its lines do not fit together.
 * @param {Blob} file @param {Demands} demands @param {import("./batch.js").Trust} trust
 * @param {(items: number) => void} progress is called often, and may throw to end the work
 */
export async function compareBatch(file, { content, text, name = "" }, trust, progress) {
  const r = new BatchReader(textParts(file), trust);
  await r.start();
  const c = newComparison(r.format);
  const demanded = comparableName(name);
  const next = async () => {
    progress(r.items);
    const leaf = await r.next();
    if (demanded && leaf?.path) c.named ||= comparableName(leaf.path) === demanded;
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
    else await compareFolder(c, nextFile, content, file);
    c.subject = `${content.name} with ${plural(r.items - r.erased, "file")}`;
  } else if (content) {
    await (r.format === ARCHIVE ? compareFile(c, nextFile, content, name) : compareLog(c, next, content));
  }
  while (await next());
  await r.finish();
  const { after = 0, files = 0, lines = 0 } = r.receipt?.batch ?? {};
  Object.assign(c, { receipt: r.receipt?.raw ?? null, items: r.items, erased: r.erased, unproved: r.items - after - files - lines });
  if (r.format === LOG) {
    c.subject = content ? `${content.name} with ${plural(r.items, "line")}` : `a log of ${plural(after + lines, "line")}`;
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

/** @param {Uint8Array} line */
function quoteLine(line) {
  return quoted(new TextDecoder().decode(line.subarray(0, 256)), 60);
}

/**
 * Returns a function that returns the sum of the log's next line, or null at its end. UTF-16 is decoded. If only the
 * log has the byte order mark of UTF-8, an editor has added it.
 * @param {Copy} copy @param {Leaf | null} first the first recorded line, if it is known
 */
async function linesOfLog({ name, blob: log }, first) {
  const failed = (/** @type {Error} */ error) => { throw new UnreadableLog(name, { cause: error }); };
  const markOf = (/** @type {Uint8Array} */ bytes) =>
    /^(efbbbf|fffe|feff)/.exec(toHex(bytes.subarray(0, 3)))?.[0];
  const mark = markOf(new Uint8Array(await log.slice(0, 3).arrayBuffer().catch(failed)));
  const decode = mark && (mark !== "efbbbf" || !first || first.sum === "" && mark !== markOf(first.line ?? new Uint8Array()));
  const sums = lineSums(decode ? textParts(log) : fileParts(log));
  return () => sums.next().then(({ value }) => value ?? null, failed);
}

/** @param {Comparison} c @param {Change} change @param {number} line @param {string} name */
function rejectLine(c, change, line, name) {
  c.differences.push({ change, line });
  c.mismatch = change === "missing" ? `line ${line} is missing from ${name}`
    : `line ${line} of ${name} was ${change === "new" ? "added: it is not on record" : "changed"}`;
}

/**
 * Finds the first line that differs.
 * @param {Comparison} c @param {() => Promise<Leaf | null>} next @param {Copy} copy
 */
async function compareLog(c, next, copy) {
  let want = await next();
  const nextLine = await linesOfLog(copy, want);
  let [got, number] = [await nextLine(), 1];
  for (; want && got && (want === ERASED || sumOf(want) === got); number++) {
    if (want === ERASED && c.erasedLines.length < NAMED_LINES) c.erasedLines.push(number);
    [want, got] = [await next(), await nextLine()];
  }
  if (!want && !got) return;
  if (want?.line) c.notes.push(`Line ${number} on record is ${quoteLine(want.line)}.`);
  if (number > 1) c.notes.push("The lines before it agree with the receipt file.");
  const [recorded, present] = /** @type {string[][]} */ ([[], []]);
  for (; want && recorded.length < LOOK_AHEAD; want = await next()) recorded.push(sumOf(want));
  for (; got && present.length < LOOK_AHEAD; got = await nextLine()) present.push(got);
  rejectLine(c, classify(recorded, present), number, copy.name);
}

/**
 * Says what happened to the first of two lists of lines. It looks for the nearest place from which they agree
 * again: for three lines, or else for one.
 * @param {string[]} recorded with "" for an erased line @param {string[]} present @returns {Change}
 */
function classify(recorded, present) {
  if (present.length === 0) return "missing";
  if (recorded.length === 0) return "new";
  /** @type {(i: number, j: number, lines: number) => boolean} */
  const agree = (i, j, lines) => {
    for (; lines > 0 && i < recorded.length && j < present.length; i++, j++, lines--) {
      if (recorded[i] !== present[j] && recorded[i] !== "") return false;
    }
    return lines === 0 || i === recorded.length && j === present.length && Math.max(i, j) < LOOK_AHEAD;
  };
  for (const lines of [3, 1]) {
    for (let d = 1; d <= LOOK_AHEAD; d++) {
      if (agree(d, d, lines)) return "changed";
      if (agree(d, 0, lines)) return "missing";
      if (agree(0, d, lines)) return "new";
    }
  }
  return "changed";
}

/**
 * Compares one line of a log with its leaf.
 * @param {Comparison} c @param {Leaf} leaf @param {number} number @param {Copy} copy
 */
async function findLine(c, leaf, number, copy) {
  const nextLine = await linesOfLog(copy, number === 1 ? leaf : null);
  let got = await nextLine();
  for (let n = 1; got && n < number; n++) got = await nextLine();
  if (got !== sumOf(leaf)) rejectLine(c, got ? "changed" : "missing", number, copy.name);
}
