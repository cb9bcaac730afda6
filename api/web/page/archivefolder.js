// The comparison of a folder with an archive, or with one of its items (protocol §9.4).

import { sortKey } from "./batch.js";
import { toHex } from "./bytes.js";
import { comparableName, sameName } from "./content.js";
import { IGNORE_NAME, ignoreFileOf, isExcluded, parsePatterns, patternsOf } from "./exclude.js";
import { sha256OfBlob } from "./sha256.js";

/**
 * @typedef {import("./batch.js").Leaf} Leaf
 * @typedef {import("./compare.js").Comparison} Comparison
 * @typedef {import("./compare.js").Difference} Difference
 * @typedef {import("./folder.js").Folder} Folder
 */

const PARALLEL_FILES = 8;

/**
 * Returns "size:hash" of a file, or "" if it cannot be read.
 * @param {Blob} file
 */
function sumOfFile(file) {
  return sha256OfBlob(file).then((hash) => `${file.size}:${toHex(hash)}`, () => "");
}

/** @param {Blob} file */
function isReadable(file) {
  return file.slice(0, 1).arrayBuffer().then(() => true, () => false);
}

/** @param {Comparison} c @param {Leaf} leaf @param {Blob} file */
async function compareEntry(c, { path, sum }, file) {
  const got = sum.startsWith(file.size + ":") ? await sumOfFile(file) : await isReadable(file);
  if (got !== sum) c.differences.push({ change: got ? "changed" : "unreadable", path });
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
 * Finds pairs of a missing and a new file that are one file, whose path has two Unicode forms. That happens if another
 * version of Unicode wrote the path, or if its twin is erased.
 */
class Spellings {
  constructor() {
    /** @type {Map<string, Difference[]>} of one kind, by sum and comparable path */
    this.open = new Map();
    /** @type {Set<Difference>} */
    this.paired = new Set();
  }

  /** @param {Difference & {path: string}} d @param {() => string | Promise<string>} sum */
  async add(d, sum) {
    if (!/[^\0-\x7f]/.test(d.path)) return;
    const key = `${await sum()} ${comparableName(d.path)}`;
    const open = this.open.get(key) ?? [];
    if (open.length > 0 && open[0].change !== d.change) this.paired.add(d).add(open.splice(0, 1)[0]);
    else this.open.set(key, [...open, d]);
  }
}

/**
 * Reports whether a leaf stands for what could not be read when the archive was recorded.
 * @param {Leaf} leaf
 */
export function isGap({ path, sum }) {
  return path !== "" && /:0{64}$/.test(sum);
}

/**
 * Reports whether a leaf is the gap of a path, or of a folder above it.
 * @param {Leaf} leaf @param {string} path
 */
function covers(leaf, path) {
  return isGap(leaf) && (leaf.sum.startsWith("1:") && leaf.path.endsWith("/*") ? path.startsWith(leaf.path.slice(0, -1)) : path === leaf.path);
}

/**
 * Compares a folder with an archive, without the files that the folder's patterns and those of the user leave out.
 * @param {Comparison} c @param {() => Promise<Leaf | null>} next @param {Folder} folder @param {Blob} receipt
 * @param {string} [exclude] patterns with commas between them
 */
export async function compareFolder(c, next, folder, receipt, exclude = "") {
  const ignoreFile = await ignoreFileOf(folder);
  const recorded = ignoreFile ? await patternsOf(ignoreFile) : [];
  const typed = parsePatterns(exclude.split(",").map((text) => text.trim()).filter((text) => text));
  const patterns = [...recorded, ...typed];
  const entries = folder.entries.filter((e) => !isExcluded(patterns, e.path))
    .map((e) => ignoreFile && e.path === IGNORE_NAME ? { ...e, file: ignoreFile } : e);
  let files = 0;
  await mergeFolder(c, async () => {
    let leaf = await next();
    while (leaf && isExcluded(patterns, leaf.path)) leaf = await next();
    if (leaf && !isGap(leaf)) files++;
    return leaf;
  }, { ...folder, entries }, receipt);
  [c.files, c.ignored, c.excluded] = [files, recorded.map((p) => p.text), typed.map((p) => p.text)];
}

/**
 * Merges two lists that are sorted by path. A browser does not show where the receipt file lies, so the first file
 * with its bytes is left out.
 * @param {Comparison} c @param {() => Promise<Leaf | null>} next @param {Folder} folder @param {Blob} receipt
 */
async function mergeFolder(c, next, folder, receipt) {
  const spellings = new Spellings();
  /** @type {(change: Difference["change"], path: string, sum: () => string | Promise<string>) => Promise<void>} */
  const note = (change, path, sum) => {
    const d = { change, path };
    c.differences.push(d);
    return spellings.add(d, sum);
  };
  let [leaf, skipped] = [await next(), false];
  const skipMissing = async (/** @type {(leaf: Leaf) => boolean} */ isMissing) => {
    for (; leaf && isMissing(leaf); leaf = await next()) {
      const { path, sum } = leaf;
      if (!isGap(leaf)) await note("missing", path, () => sum);
    }
  };
  const hashing = [];
  for (const { path, file } of byPath(folder.entries)) {
    await skipMissing((other) => sortKey(other.path) < sortKey(path) && !covers(other, path));
    if (leaf && covers(leaf, path)) {
      c.differences.push({ change: await isReadable(file) ? "left_out" : "unreadable", path });
    } else if (leaf?.path === path) {
      if (hashing.push(compareEntry(c, leaf, file)) === PARALLEL_FILES) await hashing.shift();
      leaf = await next();
    } else if (!await isReadable(file)) { // recording has left it out, too
      c.differences.push({ change: "unreadable", path });
    } else if (!skipped && file.size === receipt.size && await sumOfFile(file) === await sumOfFile(receipt)) {
      skipped = true;
    } else {
      await note("new", path, () => sumOfFile(file));
    }
  }
  await skipMissing(() => true);
  await Promise.all(hashing);
  c.differences = byPath(c.differences.filter((d) => !spellings.paired.has(d)));
}

/**
 * Compares the file of one leaf, and ignores the rest of the folder.
 * @param {Comparison} c @param {Leaf} leaf @param {Folder} folder
 */
export async function findEntry(c, leaf, { entries }) {
  const exact = entries.find((e) => e.path === leaf.path);
  if (exact) return compareEntry(c, leaf, exact.file);
  for (const { path, file } of entries) {
    if (sameName(path, leaf.path) && await sumOfFile(file) === leaf.sum) return;
  }
  c.differences.push({ change: "missing", path: leaf.path });
}
