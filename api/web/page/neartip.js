// Reads the blocks near the tip. Without an upper bound, the node would list all of a longer side branch that has less work.

import { get } from "./api.js";

/** @typedef {import("./api.js").BlockInfo} BlockInfo */

const MARGIN = 50; // heights that are read above the last known tip
const MAX_DEPTH = 1000; // that the node accepts

/**
 * Returns the blocks from some heights below the tip upwards, and the highest height that was read. The known tip may be out of date,
 * so the request is repeated if the answer shows that the best chain has moved further than the margin allows for.
 * @param {number} known the height of the last known tip @param {number} depth @param {AbortSignal} signal
 * @returns {Promise<{blocks: BlockInfo[], highest: number}>}
 */
export async function blocksNearTip(known, depth, signal) {
  let answer = await read(known, depth, signal);
  if (answer.tip === undefined || answer.tip < known || answer.tip === answer.highest) {
    answer = await read((await get("/v1/status", signal)).height, depth, signal);
  }
  const lowest = (answer.tip ?? 0) - depth;
  return { blocks: answer.blocks.filter((b) => b.height >= lowest), highest: answer.highest };
}

/** @param {number} known @param {number} depth @param {AbortSignal} signal */
async function read(known, depth, signal) {
  const highest = known + MARGIN;
  /** @type {BlockInfo[]} */
  const blocks = await get(`/v1/forks?depth=${Math.min(depth + MARGIN, MAX_DEPTH)}&to=${highest}`, signal);
  return { blocks, highest, tip: blocks.filter((b) => b.best).pop()?.height };
}
