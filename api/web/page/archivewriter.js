// Makes the receipt file of an archive from a folder, as package archive does (protocol §9.1 and §9.2).

import { ARCHIVE, sortKey } from "./batch.js";
import { toHex, utf8 } from "./bytes.js";
import { canonical } from "./canonical.js";
import { leafHash, TreeBuilder } from "./merkle.js";
import { Sha256, sha256OfBlob } from "./sha256.js";

/**
 * @typedef {import("./folder.js").FolderEntry} FolderEntry
 * @typedef {{path: string, sha256: string, size: number}} Item
 * @typedef {{items: Item[], unreadable: string[], digest: string}} Listing digest is the same for the same items
 */

const PARALLEL_FILES = 4;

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
