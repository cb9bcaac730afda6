// Descriptions of reorgs. This module does not use the document.

import { clock, count, origin, plural, rough, short } from "./format.js";
import { traits } from "./traits.js";

/** @typedef {import("./api.js").Reorg} Reorg */
/** @typedef {import("./api.js").RevertedTransaction} RevertedTransaction */

/**
 * Blocks 7 to 9, or block 7.
 * @param {number} fork
 * @param {number} length
 */
function heights(fork, length) {
  return length === 1 ? `block ${count(fork + 1)}` : `blocks ${count(fork + 1)} to ${count(fork + length)}`;
}

/**
 * Describes what happened and why, in sentences.
 * @param {Reorg} r @param {(id: string) => string} [label] names a peer
 * @returns {string[]}
 */
export function describe(r, label) {
  const reverted = `${heights(r.fork.height, r.old.length)} (${plural(r.old.length, "block")})`;
  if (r.new.length === 0) return [`At ${clock(r.at)} this node reverted ${reverted}, and added none.`];
  const base = BigInt(r.fork_work);
  const [before, after] = [BigInt(r.old.work) - base, BigInt(r.new.work) - base];
  const longer = r.new.length > r.old.length;
  const isDespiteWork = after <= before || r.source.origin === "finality";
  const overruling = traits.validators
    ? "The validators voted for the new one, and their votes count more than work."
    : "The new one has the block that --trust pins, which counts more than work.";
  const why = isDespiteWork
    ? overruling
    : traits.byTurns ? "The new one has more blocks." : `The new one has more work: ${rough(Number(after))} hashes instead of ${rough(Number(before))}.`
      + (longer ? "" : " Work decides, not length.");
  return [
    `At ${clock(r.at)} this node switched to another branch. `
      + `It reverted ${reverted} and added `
      + `${heights(r.fork.height, r.new.length)} (${plural(r.new.length, "block")}).`,
    `Both branches start after block ${count(r.fork.height)}. ${why}`,
    ...isDespiteWork ? [] : [`The deciding block was ${origin(r.source, label)}.`],
  ];
}

const STATES_NOW = /** @type {[string, string][]} */ ([
  ["included", "on the best chain again"],
  ["pending", "waiting in the mempool"],
  ["replaced", "replaced by another transaction"],
  ["expired", "dropped from the mempool"],
  ["unknown", "no longer known"],
]);

/**
 * Summarises what happened to the reverted transactions. The node lists only the last blocks of a long branch, and only the
 * first transactions of those.
 * @param {RevertedTransaction[]} list @param {import("./api.js").Branch} branch the reverted one
 */
export function transactionSummary(list, { length, blocks = [] }) {
  const unread = length - blocks.length;
  const which = unread > 0 ? `The last ${count(blocks.length)} reverted blocks` : "The reverted blocks";
  const rest = unread > 0 ? ` The transactions of ${plural(unread, "earlier block")} are not counted here.` : "";
  const total = blocks.reduce((sum, b) => sum + b.tx_count, 0);
  if (total === 0) return `${which} had no transactions.${rest}`;
  const parts = STATES_NOW
    .map(([state, words]) => [list.filter((m) => m.state === state).length, words])
    .filter(([n]) => n !== 0)
    .map(([n, words]) => `${n} ${words}`);
  const listed = list.length < total ? `. Of the first ${count(list.length)}` : "";
  return `${which} had ${plural(total, "transaction")}${listed}: ${parts.join(", ")}.${rest}`;
}

/**
 * Describes where a transaction was and is.
 * @param {RevertedTransaction} m
 */
export function transactionMove(m) {
  const was = `was in block ${count(m.was.height)} (${short(m.was.block)})`;
  if (m.state === "included" && m.now) return `${was}, is now in block ${count(m.now.height)} (${short(m.now.block)})`;
  return `${was}, is now ${stateNow(m.state)}`;
}

/**
 * Returns the words for the state of a reverted transaction.
 * @param {string} state
 */
export function stateNow(state) {
  return STATES_NOW.find(([s]) => s === state)?.[1] ?? state;
}
