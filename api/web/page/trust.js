// Whether something that the user trusts proves a checked receipt, and by which date.

import { NOT_PROVED, NOT_VALID } from "./findings.js";
import { readHash } from "./input.js";

/**
 * @typedef {import("./findings.js").Report} Report
 * @typedef {import("./verdict.js").Decoded} Decoded
 * @typedef {{hash: string, final: boolean}} KnownBlock hash is "" if there is no block at that height
 * @typedef {{place: string, header: KnownBlock, tip: KnownBlock, saved?: boolean, behind?: string, cutOff?: string,
 *   included?: number, pending?: boolean}} Blocks those that
 *   a node has at the two heights of a receipt. A saved checker cannot have later ones. behind says why the node may
 *   be out of date, included at which height it has the receipt's record, and pending that the record is in its mempool.
 */

export const MAX_BEHIND_MS = 10000;

/**
 * Reports whether the genesis file, or else the receipt, shows a chain with validators. Only such a chain has
 * checkpoints. Blocks by turns have difficulty 1 and nonce 0, also if somebody removes their signatures.
 * @param {Decoded} v
 */
export function hasValidators({ genesis, testimony, receipt: { finality, tip } }) {
  return Boolean(genesis ? genesis.validators : finality || testimony || tip.difficulty === 1 && tip.nonce === 0);
}

/**
 * Notes that the receipt is proved, with the date that its last block proves. One validator can date blocks back, so on
 * a chain with validators only a certificate proves a date.
 * @param {Report} report @param {Decoded} v @param {import("./findings.js").Anchor} anchor
 */
function acceptAnchor(report, v, anchor) {
  report.anchor = anchor;
  if (anchor === "recordHash") return;
  if (v.final) report.date = v.receipt.tip.timestamp + MAX_BEHIND_MS;
  else if (!hasValidators(v)) report.date = v.receipt.tip.timestamp;
}

/**
 * Returns a block of the receipt in whose place the node has another final one, or null. A forger chooses the height of
 * the tip, so the block of the record counts too.
 * @param {import("./receipt.js").Receipt} r @param {Blocks} blocks @param {string} trusted
 */
function contradiction(r, blocks, trusted) {
  for (const which of /** @type {const} */ (["header", "tip"])) {
    const [own, { hash, final }] = [r[which], blocks[which]];
    if (final && hash !== "" && hash !== own.hash) return { own, other: hash, place: blocks.place };
    if (trusted === r.header.hash) break; // the verdict says nothing about the tip
  }
  return null;
}

/** @param {Report} report @param {Decoded} v @param {Blocks} blocks */
function compareBlocks(report, v, blocks) {
  const { header, tip, behind } = blocks;
  const isMined = !v.genesis?.validators;
  const isSettled = tip.final || v.final || isMined && header.final;
  const mustBeSettled = isMined || Boolean(behind);
  if (tip.hash !== v.receipt.tip.hash || mustBeSettled && !isSettled) report.add(NOT_PROVED, "node_lacks_block", blocks);
  else acceptAnchor(report, v, "node");
}

/**
 * A certificate comes after a node and a hash, because former validators can still sign one.
 * @param {Report} report @param {Decoded} v @param {string} trusted the hash that the user has entered, or ""
 */
function findAnchor(report, v, trusted) {
  const [{ blocks, unanswered, ownGenesis }, { header, tip }] = [report.facts, v.receipt];
  const contradicted = blocks && contradiction(v.receipt, blocks, trusted);
  if (contradicted) report.add(NOT_VALID, "other_block", contradicted);
  else if (trusted === tip.hash) acceptAnchor(report, v, "tipHash");
  else if (trusted === header.hash) acceptAnchor(report, v, "recordHash");
  else if (trusted !== "") report.add(NOT_PROVED, "other_hash", trusted);
  else if (blocks && (blocks.tip.hash === tip.hash || !blocks.saved && !unanswered)) compareBlocks(report, v, blocks);
  else if (unanswered && !ownGenesis) report.add(NOT_PROVED, "no_trust", unanswered);
  else if (v.final) acceptAnchor(report, v, "genesis");
  else report.add(NOT_PROVED, v.unaccepted.length > 0 ? "untrusted_recovery" : "no_trust");
}

/**
 * Compares the receipt with all that the user trusts. Witnesses only see that a log grows, so they replace no other
 * proof that the user has.
 * @type {import("./verdict.js").Check}
 */
export function checkTrust(report, v) {
  const [{ testimony }, trusted] = [v, readHash(report.demands.trusted ?? "")];
  if (testimony && "witnessed" in testimony) report.witnessed = testimony.witnessed;
  else if (testimony) report.add(testimony.result, testimony.code, testimony.detail);
  if (report.isRefuted()) return;
  if (!testimony || v.genesis || trusted !== "") findAnchor(report, v, trusted);
  else if (report.witnessed) acceptAnchor(report, v, "publisher");
}
