// What witnesses add to a verdict. It passes the vectors of package record.

import { fromHex, toHex } from "./bytes.js";
import { historyBelow, openCheckpoint, readTlogProof } from "./checkpoint.js";
import { NOT_PROVED, NOT_VALID } from "./findings.js";
import { quorumOf } from "./policy.js";

/**
 * @typedef {import("./receipt.js").Receipt} Receipt
 * @typedef {import("./policy.js").Policy} Policy
 * @typedef {{origin: string, size: number, by: number, witnesses: string[]}} Witnessed by is in Unix ms, and 0 if the
 *   policy needs no witness
 * @typedef {{witnessed: Witnessed} | {result: string, code: string, detail?: any}} Testimony what a tlog-proof shows under
 *   a policy: the witnesses, or a finding
 */

/** @param {string} why */
function unusableCheckpoint(why) {
  return { result: NOT_PROVED, code: "bad_checkpoint", detail: why };
}

const NOT_IN_CHECKPOINT = { result: NOT_PROVED, code: "not_witnessed" };

/** @param {Policy} policy @param {import("./checkpoint.js").Checkpoint} c @param {boolean} same its history is the receipt's */
function tooFewCosignatures({ witnesses }, { origin, cosigned, unchecked }, same) {
  const missing = witnesses.map(({ name }) => name).filter((name) => !cosigned.has(name) && !unchecked.includes(name));
  return { result: NOT_PROVED, code: "not_witnessed", detail: { origin, missing, unchecked, same } };
}

/**
 * It also takes a proof for the block of the record, because a forger chooses the height of the tip.
 * @param {Receipt} r @param {Policy} policy @param {import("./checkpoint.js").TlogProof} proof
 * @param {import("./checkpoint.js").Checkpoint} c @returns {Promise<Testimony>}
 */
async function compareCheckpoint(r, policy, proof, c) {
  const block = [r.tip, r.header].find(({ height }) => height === proof.height);
  if (!block) return unusableCheckpoint(`the tlog-proof is for block ${proof.height}, so it belongs to another receipt`);
  const history = await historyBelow(fromHex(block.hash, 32), proof, c);
  const other = history === null && proof.block && await historyBelow(proof.block, proof, c) !== null ? toHex(proof.block) : "";
  if (history === null && !other) return unusableCheckpoint("the hashes of the tlog-proof do not lead to its checkpoint");
  const same = history === block.history_root; // or a forger could append a block of any history
  const quorum = quorumOf(policy, c.cosigned);
  if (!same && quorum) return { result: NOT_VALID, code: "other_checkpoint", detail: { origin: c.origin, block, other } };
  if (same && block !== r.tip) return NOT_IN_CHECKPOINT;
  return quorum ? { witnessed: { origin: c.origin, size: c.size, ...quorum } } : tooFewCosignatures(policy, c, same);
}

/**
 * Returns what a tlog-proof shows about a consistent receipt.
 * @param {Receipt} r @param {Policy | Error} policy of the user, or why it cannot be read
 * @param {Blob | null} tlogProof from anybody @returns {Promise<Testimony>}
 */
export async function testimonyOf(r, policy, tlogProof) {
  if (policy instanceof Error) return unusableCheckpoint(`the policy is wrong: ${policy.message}`);
  if (!tlogProof) return NOT_IN_CHECKPOINT;
  const proof = await readTlogProof(tlogProof).catch((/** @type {Error} */ error) => error);
  if (proof instanceof Error) return unusableCheckpoint(`the tlog-proof cannot be read: ${proof.message}`);
  const c = await openCheckpoint(proof.note, policy).catch((/** @type {Error} */ error) => error);
  if (c instanceof Error) return unusableCheckpoint(`the checkpoint cannot be used: ${c.message}`);
  return compareCheckpoint(r, policy, proof, c);
}
