// What became of a record, of its name and of its log. It was on record all the same, so these findings leave its date proved.

import { LOG } from "./batch.js";
import { canonical } from "./canonical.js";
import { spellingsOf } from "./content.js";
import { NOT_PROVED, NOT_VALID, VALID } from "./findings.js";
import { batchOf } from "./format.js";

/**
 * @typedef {import("./findings.js").Report} Report
 * @typedef {import("./verdict.js").Check} Check
 * @typedef {{id: string, height: number, timestamp: number, settled: boolean, withdrawal?: boolean}} Successor
 * @typedef {{status: string, successor?: Successor, latest?: Successor, stolen_since?: number}} Standing a node's word
 * @typedef {{subject: string, number: number, of: number, id: string, timestamp: number, standing: Standing}} BatchName
 * @typedef {{names: BatchName[], fork?: {id: string, line: number}, repeatedLine?: number, failure?: string, behind?: string}}
 *   Lineage a node's word on an archive or a log. repeatedLine is the first line of the batch, if the batch before has a
 *   shorter form of it. With failure, each of these may be missing, and with behind, names may.
 * @typedef {{batches: {id: string, batch: import("./format.js").Batch}[], failure?: string}} Later the batches that a
 *   node has after that of a receipt, in their order. With failure, there may be more.
 */

/**
 * Returns a name that is withdrawn, or else one that is replaced, or else the first.
 * @param {BatchName[]} names
 */
function worstName(names) {
  const withStatus = (/** @type {string} */ status) => names.find((n) => n.standing.status === status);
  return withStatus("withdrawn") ?? withStatus("replaced") ?? names[0];
}

/**
 * Notes the name of an archive or a log. If the user demands one, no other name counts.
 * @type {Check}
 */
export function checkBatchName(report, { id, receipt }) {
  const [{ lineage }, { subject = "" }] = [report.facts, report.demands];
  if (!batchOf(receipt.transaction.data)) return;
  const wanted = spellingsOf(subject);
  if (subject === "" || wanted.includes(id)) {
    report.name = worstName(lineage?.names ?? []);
    return;
  }
  report.name = lineage?.names.find((n) => wanted.includes(n.subject));
  if (report.name) return;
  const doubt = lineage?.failure ?? lineage?.behind;
  if (lineage && !doubt) report.add(NOT_VALID, "wrong_subject", { ofBatch: true });
  else if (report.isProved()) report.add(NOT_PROVED, "subject_unproved", doubt);
}

/**
 * Notes what became of the record and of its name. An archive or a log is current only if the node was asked for its
 * names and branches.
 * @type {Check}
 */
export function checkStanding(report, { receipt }) {
  const [{ standing, lineage }, batch, before] = [report.facts, batchOf(receipt.transaction.data), report.findings.length];
  if (standing?.status === "stolen") report.add(report.resultOf("stolen"), "stolen", standing);
  if (standing) checkSuccession(report, standing, false, false);
  if (report.name) checkSuccession(report, report.name.standing, true, Boolean(batch?.lines));
  const [obsolete, ownIsCurrent] = [report.findings.length > before, standing?.status === "current"];
  if (!report.isProved()) return;
  const doubt = lineage?.failure ?? (report.has("subject_unproved") && lineage?.behind);
  if (doubt && (ownIsCurrent || obsolete)) report.add(VALID, "status_unknown", { of: "lineage", why: doubt });
  else report.current = ownIsCurrent && !obsolete && (batch === null || lineage !== undefined);
}

/**
 * @param {Report} report @param {Standing} standing @param {boolean} ofName it is that of a name, and not of the record
 * @param {boolean} ofLog the next log with that name replaces no log
 */
function checkSuccession(report, standing, ofName, ofLog) {
  const { status, successor } = standing;
  const stolen = status === "stolen" && !ofName; // which says nothing about the successor
  if (!successor) return;
  if (status === "withdrawn" || stolen && successor.withdrawal) report.add(VALID, "withdrawn", { ...standing, ofName });
  else if (!ofLog && (status === "replaced" || stolen)) report.add(VALID, "replaced", { ...standing, ofName });
}

/**
 * Warns that the status which a node has given can never change, whatever has happened since.
 * @type {Check}
 */
export function checkEndOfLedger(report) {
  const { standing, ended } = report.facts;
  if (report.isProved() && standing && ended) report.add(VALID, "ledger_ended");
}

/** @type {Check} */
export function checkFork(report) {
  const fork = report.facts.lineage?.fork;
  if (fork) report.add(report.resultOf("log_forked"), "log_forked", fork);
}

/**
 * Notes a later batch that records the line of a proof again, or that the receipt file of a log lacks. Nobody has signed
 * the batches that wait for their receipt, so each is compared with the node's.
 * @type {Check}
 */
export function checkEndOfLog(report, { receipt }) {
  const [c, batches, failure] = [report.items, report.facts.later?.batches ?? [], report.facts.later?.failure];
  if (c?.leaf?.path === "") {
    const batch = batchOf(receipt.transaction.data);
    const mayGoOn = c.number === (batch?.after ?? 0) + (batch?.lines ?? 0); // only the last line of a batch comes again
    if (batches[0]?.batch.after === c.number - 1) report.add(VALID, "line_extended", batches[0].id);
    else if (failure && report.facts.standing && mayGoOn) report.add(VALID, "status_unknown", { of: "line", why: failure });
  }
  if (c?.format !== LOG) return;
  const { waiting } = c.log;
  report.continued = batches.find(({ batch }, i) => i >= waiting.length || canonical(batch) !== canonical(waiting[i]))?.id ?? "";
  if (report.continued) report.add(VALID, "log_goes_on");
  else if (failure) report.add(VALID, "status_unknown", { of: "end", why: failure });
}
