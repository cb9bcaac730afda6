// How fast a chain grows while it is in use: the time between its blocks, and its transactions a minute.

/**
 * @typedef {import("./live.js").Head} Head
 * @typedef {{block: Head, ms: number}} Gap a block, and the time since the block before it
 */

const PAUSE = 12; // a miner needs this many times the usual time about once in 160,000 blocks
const NEIGHBOURS = 5; // on each side of a gap
export const MINUTE_MS = 60_000;

/**
 * Returns the times between blocks without the idle ones: the time since the genesis, which nobody mined, and each
 * pause. A pause is far longer than the block interval. Miners that have become slow also take that long, but they do
 * so again and again, so a pause is also far longer than the gaps around it.
 * @param {Head[]} heads ascending @param {number} interval the target in milliseconds
 * @returns {Gap[]}
 */
export function activeGaps(heads, interval) {
  const made = heads.filter((b) => b.height > 0);
  const gaps = made.slice(1).map((block, i) => ({ block, ms: block.timestamp - made[i].timestamp }));
  return gaps.filter((gap, i) => gap.ms <= PAUSE * Math.max(interval, medianAround(gaps, i)));
}

/** @param {Gap[]} gaps @param {number} i */
function medianAround(gaps, i) {
  const around = [...gaps.slice(Math.max(0, i - NEIGHBOURS), i), ...gaps.slice(i + 1, i + 1 + NEIGHBOURS)];
  const sorted = around.map((gap) => gap.ms).sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? 0;
}

/**
 * Returns the number of transactions in the last minute, without governance transactions. If the headers cover only a
 * part of it, their pace counts for all of it. A number above 100 has two significant digits, so that
 * a steady load gives a steady number.
 * @param {Head[]} heads ascending @param {number} now Unix ms
 * @param {{block: string}[]} [governance] the governance transactions of at least that minute
 */
export function perMinute(heads, now, governance = []) {
  if (heads.length === 0) return 0;
  const since = Math.max(now - MINUTE_MS, heads[0].height > 0 ? heads[0].timestamp : 0);
  const recent = heads.filter((b) => b.timestamp > since);
  const hashes = new Set(recent.map((b) => b.hash));
  const transactions = recent.reduce((sum, b) => sum + b.tx_count, 0) - governance.filter((e) => hashes.has(e.block)).length;
  const rate = Math.round(transactions * MINUTE_MS / Math.max(now - since, 1000));
  return Number(rate.toPrecision(2));
}
