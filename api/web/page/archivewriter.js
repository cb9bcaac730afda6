// Makes the receipt file of an archive from a folder, as package archive does (protocol §9.1 and §9.2).

import { ARCHIVE, sortKey } from "./batch.js";
import { toHex, utf8 } from "./bytes.js";
import { canonical } from "./canonical.js";
import { IGNORE_NAME, ignoreFileOf, isExcluded, parseIgnoreFile } from "./exclude.js";
import { leafHash, TreeBuilder } from "./merkle.js";
import { Sha256, sha256OfBlob } from "./sha256.js";

/**
 * @typedef {import("./folder.js").FolderEntry} FolderEntry
 * @typedef {{path: string, sha256: string, size: number}} Item
 * @typedef {{items: Item[], unreadable: string[], digest: string}} Listing digest is the same for the same items
 */

const PARALLEL_FILES = 4;

/**
 * Returns the entries of a folder that its patterns leave in, and the paths of the others. It throws if the file with
 * the patterns is invalid, because the archive would then have files that the user wants to leave out.
 * @param {import("./folder.js").Folder} folder
 */
export async function selectEntries(folder) {
  const given = folder.entries.find((e) => e.path === IGNORE_NAME);
  if (!given) return { entries: folder.entries, excluded: [] };
  const file = await ignoreFileOf(folder) ?? given.file; // the archive gets the very bytes that are parsed
  const patterns = await parseIgnoreFile(file);
  const out = new Set(folder.entries.filter((e) => isExcluded(patterns, e.path)));
  return {
    entries: folder.entries.filter((e) => !out.has(e)).map((e) => e === given ? { ...e, file } : e),
    excluded: [...out].map((e) => e.path).sort(),
  };
}

/**
 * Reads files, and returns them in the order of an archive.
 * @param {FolderEntry[]} entries
 * @param {(bytes: number) => void} progress is called often, and may throw to end the work
 * @returns {Promise<Listing>}
 */
export async function listFolder(entries, progress) {
  const sorted = entries.map((e) => ({ ...e, key: sortKey(e.path), sha256: "" })).sort((a, b) => (a.key < b.key ? -1 : 1));
  let [next, done] = [0, 0];
  const work = async () => {
    while (next < sorted.length) {
      const e = sorted[next++];
      let counted = 0;
      const advance = (/** @type {number} */ to) => {
        [done, counted] = [done + to - counted, to];
        progress(done);
      };
      e.sha256 = await sha256OfBlob(e.file, advance).then(toHex, () => "");
      advance(e.file.size);
    }
  };
  await Promise.all(Array.from({ length: PARALLEL_FILES }, work));
  const items = sorted.filter((e) => e.sha256).map(({ path, sha256, file }) => ({ path, sha256, size: file.size }));
  const digest = new Sha256();
  for (const item of items) digest.update(utf8(canonical(item)));
  return { items, unreadable: sorted.filter((e) => !e.sha256).map((e) => e.path), digest: toHex(digest.digest()) };
}

/**
 * Gives each item a new salt. Returns the batch, and the receipt file up to the batch.
 * @param {Item[]} items at least one @param {string} from the address of the sender
 * @returns {Promise<import("./outbox.js").Archive>}
 */
export async function writeArchive(items, from) {
  const tree = new TreeBuilder();
  const lines = [canonical({ format: ARCHIVE, from })];
  for (const item of items) {
    const leaf = { ...item, salt: toHex(crypto.getRandomValues(new Uint8Array(16))) };
    const hash = await leafHash(utf8(canonical(leaf)));
    await tree.add(hash);
    lines.push(canonical({ ...leaf, check: toHex(hash.subarray(0, 4)) }));
  }
  const data = canonical({ files: items.length, root: toHex(await tree.root()) });
  return { data, file: new Blob([lines.join("\n"), "\n", data, "\n"]) };
}
