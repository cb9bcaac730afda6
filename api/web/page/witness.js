// What witnesses add to a verdict. It passes the vectors of package record.

import { fromHex, toHex } from "./bytes.js";
import { historyBelow, openCheckpoint, readTlogProof } from "./checkpoint.js";
import { explain, NOT_VALID, notProved, notValid, VALID } from "./conclusion.js";
import { utc } from "./format.js";
import { quorumOf } from "./policy.js";

/**
 * @typedef {import("./conclusion.js").Conclusion} Conclusion
 * @typedef {import("./receipt.js").Receipt} Receipt
 * @typedef {import("./policy.js").Policy} Policy
 * @typedef {{origin: string, size: number, by: number, witnesses: string[]}} Witnessed by is in Unix ms, and 0 if the
 *   policy needs no witness
 * @typedef {{witnessed: Witnessed} | {objection: Conclusion}} Testimony what a tlog-proof shows under a policy
 */

/** @param {Receipt} r @param {string} why */
function unusableCheckpoint(r, why) {
  return { objection: notProved("bad_checkpoint", `it is not known whether block ${r.tip.height} is witnessed`,
    `The reason: ${why}. That says nothing about the record. Check your policy, or ask for another tlog-proof.`) };
}

/** @param {Receipt} r */
function notInCheckpoint(r) {
  return { objection: notProved("not_witnessed", `no checkpoint that you gave has the receipt’s block ${r.tip.height}`,
    "Ask for the tlog-proof of the receipt, or for a proof that carries it. lp2pnode checkpoint proof makes it.") };
}

/** @param {Policy} policy @param {import("./checkpoint.js").Checkpoint} c @param {boolean} same its history is the receipt's */
function tooFewCosignatures({ witnesses }, { origin, cosigned, unchecked }, same) {
  const missing = witnesses.map(({ name }) => name).filter((name) => !cosigned.has(name) && !unchecked.includes(name));
  const objection = notProved("not_witnessed", unchecked.length > 0
    ? `this page cannot check enough cosignatures of the checkpoint of ${origin}` : `too few witnesses have cosigned the checkpoint of ${origin}`);
  explain(objection,
    unchecked.length > 0 && `It cannot check ML-DSA, with which ${unchecked.join(" and ")} signed. Run lp2pnode verify with --policy.`,
    missing.length > 0 && `The checkpoint has no cosignature of ${missing.join(" or ")}. `
      + "A witness may be offline, or may have seen another history. Ask for a later tlog-proof.",
    !same && "That checkpoint also contradicts the receipt.");
  return { objection };
}

/**
 * It also takes a proof for the block of the record, because a forger chooses the height of the tip.
 * @param {Receipt} r @param {Policy} policy @param {import("./checkpoint.js").TlogProof} proof
 * @param {import("./checkpoint.js").Checkpoint} c @returns {Promise<Testimony>}
 */
async function compareCheckpoint(r, policy, proof, c) {
  const block = [r.tip, r.header].find(({ height }) => height === proof.height);
  if (!block) return unusableCheckpoint(r, `the tlog-proof is for block ${proof.height}, so it belongs to another receipt`);
  const history = await historyBelow(fromHex(block.hash, 32), proof, c);
  const other = history === null && proof.block && await historyBelow(proof.block, proof, c) !== null ? toHex(proof.block) : "";
  if (history === null && !other) return unusableCheckpoint(r, "the hashes of the tlog-proof do not lead to its checkpoint");
  const same = history === block.history_root; // or a forger could append a block of any history
  const quorum = quorumOf(policy, c.cosigned);
  if (!same && quorum) {
    return { objection: notValid("other_checkpoint", `the witnessed history of ${c.origin} does not lead to the receipt’s block ${block.height}`,
      (other ? `The receipt has ${block.hash} there, the checkpoint has ${other}.` : "The checkpoint has that block, but other blocks before it.")
        + " The receipt is of a second history, or of another chain.") };
  }
  if (same && block !== r.tip) return notInCheckpoint(r);
  return quorum ? { witnessed: { origin: c.origin, size: c.size, ...quorum } } : tooFewCosignatures(policy, c, same);
}

/**
 * Returns what a tlog-proof shows about a consistent receipt.
 * @param {Receipt} r @param {Policy | Error} policy of the user, or why it cannot be read
 * @param {Blob | null} tlogProof from anybody @returns {Promise<Testimony>}
 */
export async function testimonyOf(r, policy, tlogProof) {
  if (policy instanceof Error) return unusableCheckpoint(r, `the policy is wrong: ${policy.message}`);
  if (!tlogProof) return notInCheckpoint(r);
  const proof = await readTlogProof(tlogProof).catch((/** @type {Error} */ error) => error);
  if (proof instanceof Error) return unusableCheckpoint(r, `the tlog-proof cannot be read: ${proof.message}`);
  const c = await openCheckpoint(proof.note, policy).catch((/** @type {Error} */ error) => error);
  if (c instanceof Error) return unusableCheckpoint(r, `the checkpoint cannot be used: ${c.message}`);
  return compareCheckpoint(r, policy, proof, c);
}

/**
 * Adds the demand of a policy to a conclusion. Witnesses only see that a log grows, so they replace no other proof that
 * the user has.
 * @param {Testimony} testimony @param {Conclusion | null} found without the policy; null if the user trusts nothing else
 * @param {(basis: string) => Conclusion} accept returns the conclusion if the tip is trusted
 */
export function withTestimony(testimony, found, accept) {
  const refuted = "objection" in testimony && testimony.objection.result === NOT_VALID;
  if (found && found.result !== VALID && !refuted) return found;
  if ("objection" in testimony) return { ...testimony.objection };
  const { witnessed } = testimony;
  return { ...found ?? accept(`This depends on the publisher of ${witnessed.origin}, because witnesses do not check the rules of the chain.`), witnessed };
}

/**
 * Names the witnesses of a valid record.
 * @param {Conclusion} found @param {Receipt} r
 */
export function addWitnesses(found, { tip }) {
  if (!found.witnessed) return;
  const { origin, by, witnesses } = found.witnessed;
  if (by === 0) {
    explain(found, `The log ${origin} has signed a checkpoint with block ${tip.height}. `
      + "Your policy needs no witness, so that log may show others another history.");
    return;
  }
  found.onRecord += `, witnessed by ${witnesses.join(" and ")} by ${utc(by)}`;
  explain(found, `The witnesses of your policy have cosigned a checkpoint of ${origin} with block ${tip.height}. `
    + "They cosign no other history of that log.");
}
