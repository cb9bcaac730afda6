// How fast a chain grows while it is in use: its hash rate and the time between its blocks.

/**
 * @typedef {import("./live.js").Head} Head
 * @typedef {{block: Head, ms: number}} Gap a block, and the time since the block before it
 */

const PAUSE = 12; // a miner needs this many times the usual time about once in 160,000 blocks
const NEIGHBOURS = 5; // on each side of a gap

/**
 * Returns the times between blocks without the idle ones: the time since the genesis, which nobody mined, and each
 * pause. A pause is far longer than the block interval. Miners that have become slow also take that long, but they do
 * so again and again, so on a mined chain a pause is also far longer than the gaps around it.
 * @param {Head[]} heads ascending @param {number} interval the target in milliseconds @param {boolean} mined
 * @returns {Gap[]}
 */
export function activeGaps(heads, interval, mined) {
  const made = heads.filter((b) => b.height > 0);
  const gaps = made.slice(1).map((block, i) => ({ block, ms: block.timestamp - made[i].timestamp }));
  return gaps.filter((gap, i) => gap.ms <= PAUSE * Math.max(interval, mined ? medianAround(gaps, i) : 0));
}

/** @param {Gap[]} gaps @param {number} i */
function medianAround(gaps, i) {
  const around = [...gaps.slice(Math.max(0, i - NEIGHBOURS), i), ...gaps.slice(i + 1, i + 1 + NEIGHBOURS)];
  const sorted = around.map((gap) => gap.ms).sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}
