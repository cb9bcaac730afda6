// Finds the item of an archive for which one file of the user stands (protocol §9.4).

import { comparableName, sameName } from "./content.js";

/**
 * @typedef {import("./batch.js").Leaf} Leaf
 * @typedef {import("./compare.js").Comparison} Comparison
 * @typedef {import("./compare.js").Copy} Copy
 * @typedef {{path: string, names: number, equal: boolean}} Candidate an item whose path fits the file. names counts
 *   the parts of its path. With equal, it has the content of the file.
 */

/** @param {string} a @param {string} b */
export function sameBaseName(a, b) {
  return sameName(a.slice(a.lastIndexOf("/") + 1), b.slice(b.lastIndexOf("/") + 1));
}

/** @param {Comparison} c @param {string} path @param {string} equal an item with the content of the file, or "" */
export function rejectFile(c, path, equal) {
  c.differences.push({ change: "changed", path });
  c.mismatches.push({ kind: "file", path, equal });
}

/**
 * Reads the archive. fitting has the items in whose path that of the file ends, the longest first. namesake is the
 * first other item with the file's name and content, and equal the first one with its content.
 * @param {() => Promise<Leaf | null>} next @param {Copy} copy @param {string} name if not "", only this path fits
 */
async function findCandidates(next, copy, name) {
  const [raw, sum] = [name || "/" + copy.path, `${copy.size}:${copy.sha256}`];
  const normal = comparableName(raw);
  /** @type {(whole: string, path: string) => boolean} */
  const fits = (whole, path) => name ? whole === path : whole.endsWith("/" + path);
  /** @type {Map<number, Candidate>} two items of one length differ only in their Unicode form */
  const byLength = new Map();
  let [namesake, equal] = ["", ""];
  for (let leaf = await next(); leaf; leaf = await next()) {
    const { path } = leaf;
    const [exact, same] = [fits(raw, path), leaf.sum === sum];
    if (same) equal ||= path;
    if (exact || fits(normal, comparableName(path))) {
      const names = path.split("/").length;
      if (exact || !byLength.has(names)) byLength.set(names, { path, names, equal: same });
    } else if (same && !name && sameBaseName(raw, path)) {
      namesake ||= path;
    }
  }
  return { fitting: [...byLength.values()].sort((a, b) => b.names - a.names), namesake, equal };
}

/**
 * Looks for one file in an archive. If its path ends in that of an item, it must equal that item. Otherwise one file
 * could stand in for another.
 * @param {Comparison} c @param {() => Promise<Leaf | null>} next @param {Copy} copy
 * @param {string} name the path that the user demands, or ""
 */
export async function compareFile(c, next, copy, name) {
  const { fitting, namesake, equal } = await findCandidates(next, copy, name);
  const [likeliest, same] = [fitting[0], fitting.find((f) => f.equal)];
  if (!likeliest) {
    c.item = namesake || equal;
    if (!c.item) c.mismatches.push({ kind: "noSuchFile" });
  } else if (same === likeliest) {
    [c.item, c.rival] = [same.path, fitting.find((f) => !f.equal)?.path ?? ""];
  } else if (same || likeliest.names === 1 && namesake) { // a namesake may have been copied out of its folder
    [c.item, c.rival, c.doubtful] = [same?.path ?? namesake, likeliest.path, true];
  } else {
    rejectFile(c, likeliest.path, equal);
  }
  c.renamed = copy.path !== "" && !sameBaseName(copy.path, c.item);
}
