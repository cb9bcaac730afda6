// The files that the user has chosen or dropped: a single one, or those of a folder by their paths in an archive
// (protocol §9.1).

import { toHex } from "./bytes.js";
import { sha256OfBlob } from "./sha256.js";

/**
 * @typedef {{path: string, file: Blob}} FolderEntry
 * @typedef {{name: string, entries: FolderEntry[]}} Folder
 */

/**
 * Reads a single file. A browser shows only its name, which is its path until the user enters another.
 * @param {Blob} blob @param {string} name @returns {Promise<import("./compare.js").Copy>}
 */
export async function copyOf(blob, name) {
  return { name, path: name, sha256: toHex(await sha256OfBlob(blob)), size: blob.size, blob };
}

/**
 * Puts each name of the paths into form NFC, unless its folder has another one with the same NFC.
 * @param {FolderEntry[]} entries
 */
export function withArchivePaths(entries) {
  /** @type {Map<string, Set<string>>} the names that are not NFC, by their folder and NFC */
  const spellings = new Map();
  const steps = (/** @type {string} */ path) => path.split("/").map((name, i, names) =>
    ({ name, key: [...names.slice(0, i), name.normalize()].join("/") }));
  const odd = new Set(entries.filter((e) => e.path !== e.path.normalize()));
  if (odd.size === 0) return entries;
  for (const { path } of odd) for (const { key } of steps(path)) spellings.set(key, new Set());
  for (const { path } of entries) for (const { name, key } of steps(path)) spellings.get(key)?.add(name);
  return entries.map((e) => !odd.has(e) ? e : {
    ...e, path: steps(e.path).map(({ name, key }) => spellings.get(key)?.size === 1 ? name.normalize() : name).join("/"),
  });
}

/**
 * Returns the folder of a field with the attribute webkitdirectory.
 * @param {File[]} files @returns {Folder}
 */
export function folderOf(files) {
  if (files.length === 0) throw new Error("it has no files, or the browser has not listed them");
  const entries = files.map((file) => {
    // Chromium turns a backslash in the path into a slash, but not in the name.
    const folders = file.webkitRelativePath.slice(0, -file.name.length);
    return { path: folders.slice(folders.indexOf("/") + 1) + file.name, file };
  });
  return { name: files[0].webkitRelativePath.split("/")[0], entries: withArchivePaths(entries) };
}
