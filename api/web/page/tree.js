// The tree of blocks at some time: the best chain, its branches, and the position of each block in the
// drawing.

/**
 * @typedef {import("./api.js").BlockInfo} BlockInfo
 * @typedef {{block: BlockInfo, lane: number, best: boolean, tip: boolean}} Row
 */

/**
 * Returns the blocks that the node had at a time.
 * @param {BlockInfo[]} blocks
 * @param {number} at Unix ms
 */
export function seenBy(blocks, at) {
  return blocks.filter((b) => Date.parse(b.seen) <= at);
}

/**
 * Returns the tip of the best chain of these blocks: the one with the most work, and among equals the
 * first seen (protocol §7).
 * @param {BlockInfo[]} blocks
 */
export function tipOf(blocks) {
  /** @type {BlockInfo | null} */
  let best = null;
  for (const b of blocks.slice().sort((a, c) => Date.parse(a.seen) - Date.parse(c.seen) || a.height - c.height)) {
    if (best === null || BigInt(b.work) > BigInt(best.work)) best = b;
  }
  return best;
}

/**
 * Returns the tip that a node of a chain with validators had at a time. Their votes can outweigh work, so only those
 * blocks count that are on the best chain now, or that the node has reverted since that time.
 * @param {BlockInfo[]} blocks @param {import("./api.js").Reorg[]} reorgs @param {number} at Unix ms
 */
export function followedTip(blocks, reorgs, at) {
  const byHash = new Map(blocks.map((b) => [b.hash, b]));
  const later = reorgs.filter((r) => Date.parse(r.at) > at);
  const reverted = new Set(later.flatMap((r) => [...pathDown(byHash, byHash.get(r.old.tip.hash) ?? null)]));
  return tipOf(seenBy(blocks, at).filter((b) => b.best || reverted.has(b.hash)));
}

/**
 * Returns the hashes of a chain from its tip downwards, as far as the blocks are known.
 * @param {Map<string, BlockInfo>} byHash
 * @param {BlockInfo | null} tip
 */
function pathDown(byHash, tip) {
  const path = new Set();
  for (let b = tip; b; b = byHash.get(b.parent) || null) path.add(b.hash);
  return path;
}

/**
 * Returns the position of each block, the highest first. The best chain is in lane 0, and each side
 * branch in the first lane that is free from its tip to its fork.
 * @param {BlockInfo[]} blocks
 * @param {string} [tip] hash of the best chain's tip; if absent, tipOf the blocks
 * @returns {Row[]}
 */
export function layOut(blocks, tip) {
  const byHash = new Map(blocks.map((b) => [b.hash, b]));
  const best = pathDown(byHash, (tip && byHash.get(tip)) || tipOf(blocks));
  const top = [...best][0];
  const order = blocks.slice().sort((a, b) =>
    b.height - a.height || Number(best.has(b.hash)) - Number(best.has(a.hash))
      || Date.parse(a.seen) - Date.parse(b.seen));
  const rowOf = new Map(order.map((b, i) => [b.hash, i]));
  const parents = new Set(blocks.map((b) => b.parent));
  /** @type {Map<string, number>} */
  const lanes = new Map();
  /** @type {[number, number][][]} the rows that each side lane uses */
  const used = [];
  for (const leaf of order) {
    if (best.has(leaf.hash) || parents.has(leaf.hash)) continue;
    const branch = [];
    /** @type {BlockInfo | undefined} */
    let b = leaf;
    for (; b && !best.has(b.hash) && !lanes.has(b.hash); b = byHash.get(b.parent)) branch.push(b.hash);
    const from = /** @type {number} */ (rowOf.get(leaf.hash));
    const to = b ? /** @type {number} */ (rowOf.get(b.hash)) : order.length;
    let lane = used.findIndex((rows) => rows.every(([x, y]) => to < x || from > y));
    if (lane < 0) lane = used.push([]) - 1;
    used[lane].push([from, to]);
    for (const hash of branch) lanes.set(hash, lane + 1);
  }
  return order.map((block) => ({
    block,
    lane: best.has(block.hash) ? 0 : lanes.get(block.hash) || 1,
    best: best.has(block.hash), tip: block.hash === top,
  }));
}

/**
 * Returns the tip of each branch, and how much less work it has than the best one.
 * @param {BlockInfo[]} blocks
 * @param {string} [tip]
 */
export function branches(blocks, tip) {
  const parents = new Set(blocks.map((b) => b.parent));
  const best = (tip && blocks.find((b) => b.hash === tip)) || tipOf(blocks);
  if (!best) return [];
  return blocks
    .filter((b) => !parents.has(b.hash) || b === best)
    .map((b) => ({ tip: b, best: b === best, behind: BigInt(best.work) - BigInt(b.work) }))
    .sort((a, b) => (a.best ? -1 : b.best ? 1 : a.behind < b.behind ? -1 : 1));
}
