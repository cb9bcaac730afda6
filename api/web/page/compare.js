// The comparison of a folder, a file or a log with its receipt file (protocol §9.4).

import { ARCHIVE, BatchReader, ERASED, ITEM, LOG, readItem, sortKey, sumOf } from "./batch.js";
import { shorten, toHex } from "./bytes.js";
import { batchSummary, plural } from "./format.js";
import { fileParts, textParts } from "./input.js";
import { lineSums } from "./lines.js";
import { sha256OfBlob } from "./sha256.js";

/**
 * @typedef {import("./batch.js").Leaf} Leaf
 * @typedef {import("./folder.js").Folder} Folder
 * @typedef {import("./verdict.js").ChosenFile & {path: string, blob: Blob}} Copy a file of the user, and where it is
 * @typedef {"changed" | "missing" | "new" | "unreadable"} Change
 * @typedef {{change: Change, path?: string, line?: number}} Difference
 * @typedef {{format: string, receipt: Uint8Array | null, items: number, erased: number, unproved: number, item: string,
 *   subject: string, mismatch: string, differences: Difference[], notes: string[]}} Comparison receipt is the one that
 *   decides. item is the recorded path, if the comparison is about one file. subject is what is on record. mismatch
 *   says why the user's copy is not, unless differences does.
 */

const PARALLEL_FILES = 8;
const LOOK_AHEAD = 1000; // lines after a difference that tell its kind

/** The user's log cannot be read. The message is its name. */
export class UnreadableLog extends Error {}

/** @param {string} format @returns {Comparison} */
function newComparison(format) {
  return {
    format, receipt: null, items: 0, erased: 0, unproved: 0, item: "", subject: "", mismatch: "", differences: [], notes: [],
  };
}

/**
 * Compares the receipt file of an archive or a log. It throws a Damage if its lines do not fit together.
 * @param {Blob} file @param {Folder | Copy | null} content @param {import("./batch.js").Trust} trust
 * @param {(items: number) => void} progress is called often, and may throw to end the work
 */
export async function compareBatch(file, content, trust, progress) {
  const r = new BatchReader(textParts(file), trust);
  await r.start();
  const c = newComparison(r.format);
  const next = () => {
    progress(r.items);
    return r.next();
  };
  const nextFile = async () => {
    let leaf = await next();
    while (leaf === ERASED) leaf = await next();
    return leaf;
  };
  if (content && "entries" in content) {
    if (r.format === LOG) c.mismatch = `${content.name} is a folder, but the receipt file records a log`;
    else await compareFolder(c, nextFile, content, file);
    c.subject = `${content.name} with ${plural(r.items - r.erased, "file")}`;
  } else if (content) {
    await (r.format === ARCHIVE ? compareFile(c, nextFile, content) : compareLog(c, next, content));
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
 * @param {Blob} file @param {Folder | Copy | null} content
 */
export async function compareItem(file, content) {
  const { leaf, number, receipt } = await readItem(file);
  const { path } = leaf;
  const c = { ...newComparison(ITEM), receipt, items: 1, item: path };
  const hash = `with SHA-256 ${leaf.sum.split(":")[1]}`;
  if (!content) {
    c.subject = path ? `a file “${path}” ${hash}` : `line ${number} of a log, ${leaf.line ? quoteLine(leaf.line) : hash},`;
  } else if (!("entries" in content)) {
    c.subject = path ? `${content.name}, as “${path}”,` : `line ${number} of ${content.name}`;
    if (!path) await findLine(c, leaf, number, content);
    else if (`${content.size}:${content.sha256}` !== leaf.sum) rejectFile(c, content, path);
  } else if (path) {
    c.subject = `the file “${path}” of ${content.name}`;
    const entry = content.entries.find((e) => e.path === path);
    if (entry) await compareEntry(c, leaf, entry);
    else c.differences.push({ change: "missing", path });
  } else {
    c.mismatch = `${content.name} is a folder, but the receipt file records a line`;
  }
  return c;
}

/** @param {Uint8Array} line */
function quoteLine(line) {
  return shorten(new TextDecoder().decode(line.subarray(0, 256)));
}

/** @param {Comparison} c @param {Leaf} leaf @param {import("./folder.js").FolderEntry} entry */
async function compareEntry(c, { path, sum }, { file: blob }) {
  try {
    if (!sum.startsWith(blob.size + ":") || sum !== `${blob.size}:${toHex(await sha256OfBlob(blob))}`) {
      c.differences.push({ change: "changed", path });
    }
  } catch {
    c.differences.push({ change: "unreadable", path });
  }
}

/**
 * Returns the items in the order of the bytes of their paths.
 * @template {{path?: string}} T
 * @param {T[]} items
 */
function byPath(items) {
  return items.map((item) => ({ item, key: sortKey(item.path ?? "") }))
    .sort((a, b) => (a.key < b.key ? -1 : 1)).map(({ item }) => item);
}

/**
 * Reports whether a file of a folder has the name and the bytes of the receipt file. A browser shows no more of it.
 * @param {import("./folder.js").FolderEntry} entry @param {Blob & {name?: string}} receipt
 */
async function isReceiptFile({ path, file }, receipt) {
  if (file.size !== receipt.size || path.split("/").pop()?.normalize() !== receipt.name?.normalize()) return false;
  return Promise.all([file, receipt].map((blob) => sha256OfBlob(blob))).then(([a, b]) => toHex(a) === toHex(b), () => false);
}

/**
 * Merges two lists that are sorted by path. The folder may have the receipt file once.
 * @param {Comparison} c @param {() => Promise<Leaf | null>} next @param {Folder} folder @param {Blob} receipt
 */
async function compareFolder(c, next, folder, receipt) {
  let leaf = await next();
  let skipped = false;
  const skipMissing = async (/** @type {(path: string) => boolean} */ isMissing) => {
    for (; leaf && isMissing(leaf.path); leaf = await next()) c.differences.push({ change: "missing", path: leaf.path });
  };
  const hashing = [];
  for (const entry of byPath(folder.entries)) {
    await skipMissing((path) => sortKey(path) < sortKey(entry.path));
    if (leaf?.path !== entry.path) {
      if (!skipped && await isReceiptFile(entry, receipt)) skipped = true;
      else c.differences.push({ change: "new", path: entry.path });
    } else {
      if (hashing.push(compareEntry(c, leaf, entry)) === PARALLEL_FILES) await hashing.shift();
      leaf = await next();
    }
  }
  await skipMissing(() => true);
  await Promise.all(hashing);
  c.differences = byPath(c.differences);
}

/** @param {Comparison} c @param {Copy} copy @param {string} path */
function rejectFile(c, copy, path) {
  c.differences.push({ change: "changed", path });
  c.mismatch = `${copy.name} is not the file “${path}” on record`;
}

/**
 * Looks for one file in an archive. If its path ends in that of a leaf, the longest such leaf decides. Otherwise
 * one file could stand in for another.
 * @param {Comparison} c @param {() => Promise<Leaf | null>} next @param {Copy} copy
 */
async function compareFile(c, next, copy) {
  const [whole, sum] = ["/" + copy.path, `${copy.size}:${copy.sha256}`];
  let [best, named, sameContent] = [0, /** @type {Leaf | null} */ (null), ""];
  for (let leaf = await next(); leaf; leaf = await next()) {
    if (leaf.sum === sum) sameContent ||= leaf.path;
    const exact = whole.endsWith("/" + leaf.path); // two names may differ only in their Unicode form
    const rank = 2 * leaf.path.split("/").length + Number(exact);
    if (rank > best && (exact || whole.normalize().endsWith("/" + leaf.path.normalize()))) [best, named] = [rank, leaf];
  }
  if (named && named.sum !== sum) {
    rejectFile(c, copy, named.path);
    if (sameContent) c.notes.push(`Its content is on record as “${sameContent}”.`);
  } else {
    c.item = named?.path ?? sameContent;
    if (!c.item) c.mismatch = `the archive has no file with the path or the content of ${copy.name}`;
  }
  c.subject = `${copy.name}, as “${c.item}”,`;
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
  const erased = [];
  for (; want && got && (want === ERASED || sumOf(want) === got); number++) {
    if (want === ERASED && erased.length <= 10) erased.push(erased.length < 10 ? number : "…");
    [want, got] = [await next(), await nextLine()];
  }
  if (erased.length > 0) {
    c.notes.push(`An erased line keeps its place in the log, and may have any text. Not compared: line ${erased.join(", ")}.`);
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
