// The words about who has written a record, under which name, and what became of it.

import { REGISTER } from "./address.js";
import { ITEM, LOG } from "./batch.js";
import { quoted } from "./content.js";
import { OBSOLETE } from "./findings.js";
import { batchOf, utc } from "./format.js";
import { readName } from "./orders.js";
import { lacksName } from "./receiptname.js";
import { provedDate } from "./wordstrust.js";

/** @typedef {import("./findings.js").Report} Report */

/** @param {Report} report */
function recordsLines({ v }) {
  return Boolean(batchOf(v?.receipt.transaction.data ?? "")?.lines);
}

/**
 * Returns the parts of the first line that name the organisation, and the name of an archive or a log.
 * @param {Report} report
 */
export function sayIssuer(report) {
  const { v, name } = report;
  return {
    from: v?.organisation ? `, from ${v.organisation}` : "",
    name: !name ? ""
      : `, as ${recordsLines(report) ? "log" : "version"} ${name.number} of ${name.of} of ${quoted(name.subject)}, named on ${provedDate(name.timestamp)}`,
  };
}

/**
 * Says how to prove the organisation of a proved record, and on whom its name rests.
 * @param {Report} report @returns {import("./words.js").Sentence[]}
 */
export function explainIssuer(report) {
  const { v, name, demands } = report;
  if (!v || !report.isProved()) return [];
  return [
    lacksName(v) && `The receipt does not prove the organisation of its sender. Get one that does: lp2pnode receipt ${v.id}`,
    !v.genesis && (readName(demands.from ?? "") || v.receipt.writer) && "To prove the organisation of its sender, choose the genesis file.",
    name && `The name is the node’s word, from transaction ${name.id}.`
      + (recordsLines(report) ? " A log that was rewritten from its first line shows as one more log with this name." : ""),
  ];
}

/**
 * Returns the words after "on record" that name an earlier ledger, or "".
 * @param {Report} report
 */
export function sayLedger({ v }) {
  return v?.predecessor ? ` in the earlier ledger ${v.genesis?.name}` : "";
}

/** @param {Report} report */
export function explainPredecessor({ v }) {
  return v?.predecessor && `The receipt was checked against the earlier ledger ${v.genesis?.name}, whose genesis hash is `
    + `${v.genesis?.hash}. Whoever has set up this page has named that ledger. The receipt shows nothing about a later one.`;
}

/** @param {Report} report */
function asOfEnd({ facts }) {
  return `as of ${utc(facts.ended ?? 0)}, when the ledger ended`;
}

/**
 * Says that the effect of a payment or an order outlasts its successor. It is empty for a plain record.
 * @param {string} to the receiver of the transaction @param {string} successor
 */
function sayNotUndone(to, successor) {
  if (to === "") return "";
  const what = to === REGISTER ? "a governance transaction or a payment to the system account" : "a payment, so the coins stay paid";
  return ` (${successor} does not undo ${what})`;
}

/** @type {import("./wordscontent.js").ReceiptPhrases} */
export const ISSUER_PHRASES = {
  wrong_sender: ({ detail: { key, name } }, { genesis, organisation, receipt }) => ({
    claim: `the record is not from ${key ?? name}`,
    basis: [key ? `The receipt names ${receipt.transaction.from} as its sender.`
      : organisation ? `The receipt names ${organisation} as its organisation.`
        : genesis?.organisations ? "The transaction is a governance transaction, not a record."
          : `Chain ${genesis?.name} has no organisations. Its records are from keys.`],
  }),
  unsigned: ({ detail }, { genesis }) => ({
    claim: `the sender has not signed the record for chain ${genesis?.name}`, basis: [`The reason: ${detail.why}.`],
  }),
  forged_organisation: ({ detail }) => ({ claim: "the name of the organisation in the receipt is forged", basis: [`The reason: ${detail.why}.`] }),
  organisation_unproved: ({ detail: name }) => ({ claim: `it is not proved that it is from ${name}` }),
  subject_unproved: ({ detail: why }, _, { demands: { subject = "" } }) => ({
    claim: `it is not proved that it has the name ${quoted(subject)}`,
    basis: ["Only a node that is up to date knows the name of an archive or a log.", why && `Here ${why}.`],
  }),
  predecessor: () => ({}), // the first line names the ledger
  ledger_ended: (_f, _v, report) => ({
    claim: `its status is ${asOfEnd(report)}`,
    basis: ["Since then, nobody can replace or withdraw a record of that ledger, or report its key as stolen."],
  }),
  stolen: () => ({ claim: "its key was reported stolen for that time" }),
  withdrawn: (_, { receipt }) => ({ claim: "its issuer has withdrawn it" + sayNotUndone(receipt.transaction.to, "a withdrawal") }),
  replaced: ({ detail: { ofName } }, { receipt }, { items }) => ({
    claim: ofName ? "the archive has a later version" : "its issuer has replaced it" + sayNotUndone(receipt.transaction.to, "a later record"),
    basis: [ofName && items?.format === ITEM && "The file may be unchanged in the later version: to prove that, extract it from the newest receipt file."],
  }),
  log_forked: ({ detail: { id, line } }) => ({
    claim: `its key had recorded other lines from line ${line} on`,
    basis: [`Transaction ${id} continued the log at that line earlier. So this log was rewritten, or continued from an old copy of its receipt file.`],
  }),
  log_goes_on: (_f, _v, { continued }) => ({
    claim: "the log goes on", basis: [`The node has the next batch in transaction ${continued}, so this receipt file is an old copy, or was cut.`],
  }),
  line_extended: ({ detail: id }) => ({
    claim: "the line has become longer since",
    basis: [`Transaction ${id} records the line again with more text. Extract its proof again from the receipt file.`],
  }),
  status_unknown: ({ detail: { of, why } }) => of !== "lineage"
    ? {
      claim: `it is not known whether ${of === "line" ? "the line has become longer since" : "the log goes on"}`,
      basis: [`The search for a later batch failed: ${why}.`],
    }
    : { claim: "it is not known whether its issuer has recorded another version", basis: [`The search for its name and for other branches failed: ${why}.`] },
};

/** @param {import("./standing.js").Successor} s */
function describeSuccessor(s) {
  return `on ${provedDate(s.timestamp)} with transaction ${s.id} in block ${s.height}${s.settled ? "" : ", which is not final yet"}.`;
}

/** @param {import("./findings.js").Finding} f one with a code of OBSOLETE */
function whyObsolete({ code, detail: { successor, latest, stolen_since: since } }) {
  if (code === "stolen") {
    return `Its organisation has reported the key as stolen since block ${since}. Ask the organisation whether it wrote the record.`;
  }
  const last = !latest || latest.id === successor.id ? ""
    : ` The issuer’s last ${latest.withdrawal ? "record about the subject is a withdrawal," : "version came"} ${describeSuccessor(latest)}`;
  return `It was ${code} ${describeSuccessor(successor)}${last}`;
}

/** @param {Report} report */
function whyUnknown({ v, continued, facts: { blocks, lineage, later, unanswered } }) {
  if (lineage?.fork) return "The node has an earlier branch of this log, so this one is not current.";
  if (continued) return "The node has a later batch than this receipt file, so check the newest copy to learn the status.";
  const why = unanswered ?? lineage?.failure ?? (blocks?.behind ? undefined : later?.failure);
  const ledger = v?.predecessor ? `the earlier ledger ${v.genesis?.name}` : "its chain that is up to date";
  return "This page cannot know whether the issuer replaced or withdrew the record later"
    + `${v?.organisation ? ", or reported its key as stolen" : ""}. Only a node of ${ledger} knows that.`
    + (why ? ` Here ${why}.` : blocks?.behind ? ` This node may be out of date: ${blocks.behind}.` : "");
}

/**
 * Returns the status in words, or "" if there is none.
 * @param {Report} report
 */
export function noticeOf(report) {
  const [status, c] = [report.status(), report.items];
  if (!status) return "";
  let text = status === "current" ? "The node has no later record by which its issuer replaced or withdrew it."
    : status === "unknown" ? whyUnknown(report) : report.findings.filter((f) => OBSOLETE.includes(f.code)).map(whyObsolete).join(" ");
  if (report.has("ledger_ended")) text += ` That is the status ${asOfEnd(report)}.`;
  if (c?.format === LOG) return `The status of a log is that of its last batch. ${text}`;
  return c?.leaf?.path === "" ? `The status of a line is that of its own batch. ${text}` : text;
}
