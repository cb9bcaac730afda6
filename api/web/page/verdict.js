// The findings about one receipt. They pass the vectors of package record.

import { conclusionOf } from "./conclusion.js";
import { checkContent, checkSubject } from "./content.js";
import { NOT_PROVED, NOT_VALID, Report, VALID } from "./findings.js";
import { joinValue } from "./input.js";
import { readName } from "./orders.js";
import { lacksName } from "./receiptname.js";
import { checkBatchName, checkEndOfLedger, checkEndOfLog, checkFork, checkStanding } from "./standing.js";
import { checkTrust } from "./trust.js";

/**
 * @typedef {import("./receipt.js").Verdict} Verdict
 * @typedef {Verdict & {receipt: import("./receipt.js").Receipt}} Decoded a receipt whose parts fit together
 * @typedef {{content?: import("./compare.js").Copy | import("./folder.js").Folder | null, text?: string, name?: string,
 *   subject?: string, complete?: boolean, from?: string, trusted?: string, exclude?: string, accept?: string[]}} Demands
 *   what must be on record, as the user has entered it. accept has the codes of findings whose reason the user knows.
 *   from is an address or an organisation, trusted the hash of a block, and exclude
 *   has patterns with commas between them.
 * @typedef {{blocks?: import("./trust.js").Blocks, standing?: import("./standing.js").Standing,
 *   lineage?: import("./standing.js").Lineage, later?: import("./standing.js").Later, unanswered?: string,
 *   ownGenesis?: boolean, ended?: number, recoveries?: string[]}} Facts what a page knows about a receipt. A fact that is missing was
 *   not asked for, or not answered. unanswered says why the node has not answered. With ownGenesis, the user has chosen the genesis file, so it
 *   counts without the node. ended is the time of the last block in Unix ms, if the node's ledger has ended.
 *   recoveries has the hashes of those that the node has adopted, without those that the user has named.
 * @typedef {(report: Report, v: Decoded) => void} Check adds what it finds to the report
 */

/**
 * Notes that a step of the receipt's own check has failed with one of some codes.
 * @param {Report} report @param {Verdict} v @param {...string} codes
 */
function checkFault(report, { fault, steps, receipt }, ...codes) {
  if (!codes.includes(fault)) return;
  report.add(NOT_VALID, fault, { part: receipt ? "links" : "form", why: steps.filter((s) => s.outcome === "invalid").pop()?.detail });
}

/** @type {Check} */
function checkSender(report, v) {
  const { from = "" } = report.demands;
  const key = readName(from) === "" ? joinValue(from) : "";
  if (key !== "" && key !== v.receipt.transaction.from) report.add(NOT_VALID, "wrong_sender", { key });
  checkFault(report, v, "unsigned", "forged_organisation");
}

/** @type {Check} */
function checkOrganisation(report, v) {
  const name = readName(report.demands.from ?? "");
  if (name !== "" && v.genesis && name !== v.organisation && !lacksName(v)) report.add(NOT_VALID, "wrong_sender", { name });
}

/** @type {Check} */
function checkOrganisationProved(report, v) {
  const name = readName(report.demands.from ?? "");
  if (report.isProved() && name !== "" && (!v.genesis || lacksName(v))) report.add(NOT_PROVED, "organisation_unproved", name);
}

/** @type {Check} */
function checkVersion(report, { receipt: { header, tip, writer } }) {
  const version = Math.max(header.version, tip.version, writer?.header.version ?? 1);
  if (version > 1) report.add(NOT_PROVED, "cannot_check", { version });
}

/** @type {Check} */
function checkPredecessor(report, v) {
  if (v.predecessor && report.isProved()) report.add(VALID, "predecessor");
}

/** @type {Check[]} */
const RECEIPT_CHECKS = [
  checkVersion, checkContent, checkSubject, checkSender, checkOrganisation,
  (report, v) => checkFault(report, v, "bad_certificate", "before_genesis"),
  checkTrust, checkOrganisationProved, checkBatchName, checkStanding, checkFork, checkEndOfLog,
  (report) => { if (report.facts.unanswered) report.add(NOT_PROVED, "node_silent"); },
  checkPredecessor, checkEndOfLedger,
];

/**
 * Adds the findings about a receipt. The checks end only when it is refuted, because nothing that it says has a
 * meaning then. Anybody can forge a consistent receipt, so only the comparison with something trusted proves it.
 * @param {Report} report @param {Verdict} v
 */
export function judgeReceipt(report, v) {
  checkFault(report, v, "damaged");
  for (const check of RECEIPT_CHECKS) {
    if (report.isRefuted()) return;
    report.v = /** @type {Decoded} */ (v);
    check(report, report.v);
  }
}

/**
 * Returns the conclusion about the receipt of a single record.
 * @param {Verdict} v @param {Demands} [demands] @param {Facts} [facts]
 */
export function conclude(v, demands = {}, facts = {}) {
  const report = new Report(demands, facts);
  judgeReceipt(report, v);
  return conclusionOf(report);
}
