// The verdict on a checked receipt. It passes the vectors of package record.

import { REGISTER } from "./address.js";
import { explain, NOT_PROVED, NOT_VALID, notValid, qualify, reserve, sayProved, VALID } from "./conclusion.js";
import { needsReceiptFile, provedContent, wrongContent, wrongSubject } from "./content.js";
import { joinValue, readHash } from "./input.js";
import { readName } from "./orders.js";
import { addEndOfLog, addStanding } from "./standing.js";
import { decide } from "./trust.js";
import { addWitnesses } from "./witness.js";

/**
 * @typedef {import("./conclusion.js").Conclusion} Conclusion
 * @typedef {import("./receipt.js").Verdict} Verdict
 * @typedef {import("./receipt.js").Receipt} Receipt
 * @typedef {{content?: import("./compare.js").Copy | import("./folder.js").Folder | null, text?: string, name?: string,
 *   subject?: string, complete?: boolean, from?: string, trusted?: string, exclude?: string}} Demands what must be on
 *   record, as the user has entered it. from is an address or an organisation, trusted the hash of a block, and exclude
 *   has patterns with commas between them.
 * @typedef {{blocks?: import("./trust.js").Blocks, standing?: import("./standing.js").Standing,
 *   lineage?: import("./standing.js").Lineage,
 *   continued?: string | Error, unanswered?: string, ownGenesis?: boolean}} Facts what a page knows about a receipt.
 *   continued is the transaction of the next batch of a log. unanswered says why the node has not answered. With
 *   ownGenesis, the user has chosen the genesis file, so it counts without the node.
 * @typedef {{appends: boolean, wholeLog: boolean}} Within the receipt file that has a receipt. With appends, it takes
 *   later receipts at its end. With wholeLog, the receipt is that of the last line of a log.
 */

/**
 * Reports whether another receipt of the transaction would name an organisation, although this one does not.
 * @param {Verdict} v
 */
function lacksName({ organisation, genesis, receipt }) {
  return organisation === "" && Boolean(genesis?.organisations) && receipt?.transaction.to !== REGISTER;
}

/**
 * Returns the conclusion if a step of the check has found one of some faults, or null.
 * @param {Verdict} v @param {...string} codes
 */
function faultOf({ fault, steps, receipt, genesis }, ...codes) {
  if (!codes.includes(fault)) return null;
  /** @type {Record<string, string>} */
  const summaries = {
    damaged: receipt ? "the receipt was changed or forged: its parts do not fit together" : "this is not a receipt, or a part of it is damaged",
    unsigned: `the sender has not signed the record for chain ${genesis?.name}`,
    forged_organisation: "the name of the organisation in the receipt is forged",
    bad_certificate: `the receipt does not prove that chain ${genesis?.name} has its block ${receipt?.tip.height}`,
    before_genesis: `a block of the receipt is dated before chain ${genesis?.name} began`,
  };
  const found = notValid(fault, summaries[fault], `The reason: ${steps.filter((s) => s.outcome === "invalid").pop()?.detail}.`);
  explain(found, !receipt && "If this is the recorded file, choose it under “File or folder”, and its receipt here.");
  return found;
}

/** @param {Receipt} r @param {string} from */
function wrongKey(r, from) {
  const key = readName(from) === "" ? joinValue(from) : "";
  if (key === "" || key === r.transaction.from) return null;
  return notValid("wrong_sender", `the record is not from ${key}`, `The receipt names ${r.transaction.from} as its sender.`);
}

/** @param {Verdict} v @param {string} name that the user demands, or "" */
function wrongOrganisation(v, name) {
  if (name === "" || !v.genesis || name === v.organisation || lacksName(v)) return null;
  return notValid("wrong_sender", `the record is not from ${name}`,
    v.organisation ? `The receipt names ${v.organisation} as its organisation.`
      : v.genesis.organisations ? "The transaction is an order to the register, and no record."
        : `Chain ${v.genesis.name} has no organisations. Its records are from keys.`);
}

/**
 * Adds the organisation to a valid conclusion, or how to prove it.
 * @param {Conclusion} found @param {Verdict} v @param {string} name that the user demands, or ""
 */
function addOrganisation(found, v, name) {
  if (v.organisation) {
    found.organisation = v.organisation;
    found.onRecord += `, from ${v.organisation}`;
    return;
  }
  if (lacksName(v)) {
    explain(found, `The receipt does not prove the organisation of its sender. Get one that does: lp2pnode receipt ${v.id}`);
  } else if (!v.genesis && (name || v.receipt?.writer)) {
    explain(found, "To prove the organisation of its sender, choose the genesis file.");
  }
  if (name === "") return;
  Object.assign(found, { result: NOT_PROVED, code: "organisation_unproved" });
  qualify(found, found.code, `it is not proved that it is from ${name}`);
}

/**
 * Returns the conclusion about one receipt. Anybody can forge a consistent receipt, so only the comparison with
 * something trusted proves it.
 * @param {Verdict} v @param {Demands} [demands] @param {Facts} [facts] @param {Within | null} [within]
 * @returns {Conclusion}
 */
export function conclude(v, demands = {}, facts = {}, within = null) {
  const damaged = faultOf(v, "damaged");
  if (damaged) return damaged;
  const r = /** @type {Receipt} */ (v.receipt);
  const [tx, { from = "", trusted = "" }] = [r.transaction, demands];
  const unfit = needsReceiptFile(tx, demands);
  const found = (unfit ? null : wrongContent(tx, demands)) ?? wrongSubject(tx, v.id, demands.subject) ?? wrongKey(r, from)
    ?? faultOf(v, "unsigned", "forged_organisation") ?? wrongOrganisation(v, readName(from))
    ?? faultOf(v, "bad_certificate", "before_genesis") ?? decide(v, r, facts, readHash(trusted), within?.appends ?? false);
  if (found.result === NOT_VALID) return found;
  if (unfit || found.result !== VALID) return unfit ?? found;
  addOrganisation(found, v, readName(from));
  if (found.result === VALID) {
    addWitnesses(found, r);
    const unnamed = addStanding(found, facts, tx.data, v.id, demands.subject);
    if (unnamed) return unnamed;
    if (within?.wholeLog) addEndOfLog(found, facts);
    if (facts.unanswered) qualify(found, "node_silent", "the node did not answer");
  }
  const { what, renamed, compared } = provedContent(tx, demands);
  if (renamed && !demands.name) reserve(found, "other_name");
  sayProved(found, what, "", compared || within !== null);
  return found;
}
