// Whether something that the user trusts proves a checked receipt, and by which date.

import { notProved, notValid, provedBy } from "./conclusion.js";
import { utc } from "./format.js";
import { withTestimony } from "./witness.js";

/**
 * @typedef {import("./conclusion.js").Conclusion} Conclusion
 * @typedef {import("./receipt.js").Verdict} Verdict
 * @typedef {import("./receipt.js").Receipt} Receipt
 * @typedef {{hash: string, final: boolean}} KnownBlock hash is "" if there is no block at that height
 * @typedef {{place: string, header: KnownBlock, tip: KnownBlock, saved?: boolean, behind?: string}} Blocks those that
 *   a node has at the two heights of a receipt. A saved checker cannot have later ones. behind says why the node may
 *   be out of date.
 */

const MAX_BEHIND_MS = 10000;

/**
 * Returns the first whole second that is not before a time.
 * @param {number} ms
 */
export function provedDate(ms) {
  return utc(Math.ceil(ms / 1000) * 1000);
}

/** @param {Verdict} v */
function askForRecovery(v) {
  return `Ask an operator for the hash of the recovery. If it is ${v.unaccepted.join(" and ")}, `
    + "enter it below the genesis file.";
}

/**
 * Returns the valid conclusion with the date that the last block proves. One validator can date blocks back, so on
 * a chain with validators only a certificate proves a date.
 * @param {Verdict} v @param {Receipt} r @param {string} basis
 */
function acceptTip(v, { header, tip, finality }, basis) {
  if (v.final) {
    return provedBy(provedDate(tip.timestamp + MAX_BEHIND_MS), `${basis} The validators of the chain made block ${tip.height} final. `
      + `The time is that of this block plus ${MAX_BEHIND_MS / 1000} s, because validators vote for no older block.`);
  }
  // Blocks by turns have difficulty 1 and nonce 0, also if somebody removes their signatures. Only a chain with
  // validators has checkpoints.
  if (v.genesis ? v.genesis.validators : finality || v.testimony || tip.difficulty === 1 && tip.nonce === 0) {
    return provedBy(`block ${tip.height}`, `${basis} Its producer dated it ${provedDate(tip.timestamp)}, which is not proved. `
      + (v.unaccepted.length > 0 ? askForRecovery(v)
        : `To prove a date, ${finality ? "choose the genesis file" : "get a receipt that validators have signed"}.`));
  }
  return provedBy(provedDate(tip.timestamp),
    `${basis} The time holds if at least one miner of blocks ${header.height} to ${tip.height} had the right time.`
    + (v.genesis ? "" : " It also assumes a chain without validators, which the receipt does not show. "
      + "To check that, choose the genesis file."));
}

/**
 * Returns the conclusion if the node has another final block, or null. A forger chooses the height of the tip, so
 * the block of the record counts too.
 * @param {Receipt} r @param {Blocks} blocks @param {string} trusted
 */
function contradiction(r, blocks, trusted) {
  for (const which of /** @type {const} */ (["header", "tip"])) {
    const [own, { hash, final }] = [r[which], blocks[which]];
    if (final && hash !== "" && hash !== own.hash) {
      return notValid("other_block", `there is another block ${own.height} in ${blocks.place}`,
        `The receipt has ${own.hash} there, the chain has ${hash}.`);
    }
    if (trusted === r.header.hash) break; // the verdict says nothing about the tip
  }
  return null;
}

/**
 * @param {Verdict} v @param {Receipt} r @param {string} trusted
 * @param {boolean} appends a later receipt is appended to the receipt file
 */
function compareHash(v, r, trusted, appends) {
  const { header, tip } = r;
  if (trusted === tip.hash) return acceptTip(v, r, `Block ${tip.height} has the hash that you entered.`);
  if (trusted === header.hash) {
    return provedBy(`block ${header.height}`,
      `Block ${header.height} has the hash that you entered. Block ${tip.height} and its date are not proved.`);
  }
  return notValid("other_hash", `block ${tip.height} of this receipt does not have the hash that you entered`,
    `If your block comes after block ${header.height}, any node of the chain makes the right receipt: lp2pnode receipt ${v.id} `
      + `--at ${trusted} ${appends ? ">> COPY, where COPY is a copy of the receipt file" : "--out new-receipt.json"}`);
}

/** @param {Verdict} v @param {Receipt} r @param {Blocks} blocks */
function compareBlocks(v, r, { place, header, tip, behind }) {
  const { height, hash } = r.tip;
  if (tip.hash !== hash) {
    return notProved("node_lacks_block", `block ${height} was not found in ${place}`,
      (tip.hash ? `The node has another block there, which is not final yet. If it has the record, get a new receipt: lp2pnode receipt ${v.id}`
        : `The node does not have that block yet${behind ? `, and may be out of date: ${behind}` : ""}. `
          + "Try again later, or compare the hash below with somebody you trust."));
  }
  const open = !tip.final && !v.final;
  if (open && behind && (v.genesis?.validators || !header.final)) { // without validators, the record counts as settled
    return notProved("node_lacks_block", `block ${height} is not final, and this node may be out of date: ${behind}`,
      "The other nodes may have another block there. Try again later, or ask another node.");
  }
  return acceptTip(v, r, `Block ${height} of the receipt is in ${place}${open && v.genesis?.validators ? ", but not final yet" : ""}.`);
}

/**
 * Compares a receipt that has passed all checks with what the user trusts. A certificate comes after a node and a
 * hash, because former validators can still sign one.
 * @param {Verdict} v @param {Receipt} r @param {import("./verdict.js").Facts} facts
 * @param {string} trusted the hash that the user has entered, or "" @param {boolean} appends as in compareHash
 * @returns {Conclusion}
 */
function decideWithoutPolicy(v, r, { blocks, unanswered, ownGenesis }, trusted, appends) {
  const contradicted = blocks && contradiction(r, blocks, trusted);
  if (contradicted) return contradicted;
  if (trusted !== "") return compareHash(v, r, trusted, appends);
  if (blocks && (blocks.tip.hash === r.tip.hash || !blocks.saved && !unanswered)) return compareBlocks(v, r, blocks);
  if (unanswered && !ownGenesis) {
    return notProved("no_trust", unanswered, "Try again later, or compare the hash below with somebody you trust.");
  }
  if (v.final) {
    return acceptTip(v, r, `This depends on the genesis file.${v.testimony ? "" : " To rule out keys of former validators, compare the hash below."}`);
  }
  if (v.unaccepted.length > 0) {
    return notProved("untrusted_recovery", "the validators of this chain were replaced by a recovery", askForRecovery(v));
  }
  return notProved("no_trust", "anybody can make such a receipt",
    `${r.finality && !v.genesis ? "Choose the chain’s genesis file, or compare" : "Compare"} the hash below with somebody you trust.`);
}

/**
 * Is decideWithoutPolicy, and demands the witnesses of the user's policy too.
 * @type {typeof decideWithoutPolicy}
 */
export const decide = (v, r, facts, trusted, appends) => {
  const found = decideWithoutPolicy(v, r, facts, trusted, appends);
  return v.testimony ? withTestimony(v.testimony, v.genesis || trusted ? found : null, (basis) => acceptTip(v, r, basis)) : found;
};
