// Decides which of the user's documents are compared with which receipt.

import { sameName } from "./content.js";

/**
 * @typedef {{name: string, sha256?: string, spare: boolean, recorded: boolean, drop: number}} Paper a file or a folder.
 *   Unless it is spare, it is compared only with a receipt that names it. drop counts the times that the user gave files.
 * @typedef {{name: string, about?: {name: string, sha256: string}, drop: number}} Claim a receipt. about is the file of
 *   its record.
 */

/** @param {Claim} receipt @param {Paper} paper */
function isAbout({ name, about }, paper) {
  if (about) return about.sha256 === paper.sha256 || sameName(about.name, paper.name);
  return sameName(name.replace(/(\.(receipt|unfinished|proof))?( \(\d+\))?\.\w+$/, ""), paper.name);
}

/**
 * Returns the documents of each receipt: those with its content or its name. If only one receipt has none, it gets the
 * documents that are left, because an altered one may have any name. But it leaves alone a recorded one of an earlier drop.
 * @template {Claim} R @template {Paper} P
 * @param {R[]} receipts @param {P[]} papers @returns {Map<R, P[]>}
 */
export function pair(receipts, papers) {
  const pairs = new Map(receipts.map((r) => [r, papers.filter((p) => isAbout(r, p))]));
  const lonely = receipts.filter((r) => pairs.get(r)?.length === 0);
  const taken = new Set([...pairs.values()].flat());
  const isLeft = (/** @type {P} */ p) => p.spare && !taken.has(p) && !(p.recorded && p.drop < lonely[0].drop);
  if (lonely.length === 1) pairs.set(lonely[0], papers.filter(isLeft));
  return pairs;
}
