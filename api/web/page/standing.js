// What became of a proved record. It was on record all the same, so the conclusion stays valid.

import { explain, NOT_PROVED, notValid, qualify, VALID } from "./conclusion.js";
import { quoted } from "./content.js";
import { batchOf } from "./format.js";
import { trimValue } from "./input.js";
import { provedDate } from "./trust.js";

/**
 * @typedef {import("./conclusion.js").Conclusion} Conclusion
 * @typedef {import("./verdict.js").Facts} Facts
 * @typedef {{id: string, height: number, timestamp: number, settled: boolean, withdrawal?: boolean}} Successor
 * @typedef {{status: string, successor?: Successor, latest?: Successor, stolen_since?: number}} Standing a node's word
 * @typedef {{subject: string, number: number, of: number, id: string, timestamp: number, standing: Standing}} BatchName
 * @typedef {{names: BatchName[], fork?: {id: string, line: number}, failure?: string, behind?: string}} Lineage a node's
 *   word on an archive or a log. With failure, names and fork may be missing, and with behind, names may.
 */

/** @param {Successor} s */
function describeSuccessor(s) {
  return `on ${provedDate(s.timestamp)} with transaction ${s.id} in block ${s.height}${s.settled ? "" : ", which is not final yet"}.`;
}

/**
 * Adds the name of an archive or a log, and what became of a valid record. Returns the conclusion if the record
 * lacks the demanded name, or null.
 * @param {Conclusion} found @param {Facts} facts @param {string} data of the transaction @param {string} id
 * @param {string} [subject] that the user demands
 */
export function addStanding(found, facts, data, id, subject = "") {
  const [batch, { lineage, standing }] = [batchOf(data), facts];
  const wanted = [subject, trimValue(subject).normalize()];
  const demanded = batch !== null && subject !== "" && !wanted.includes(id);
  const name = lineage?.names.find((n) => !demanded || wanted.includes(n.subject));
  const doubt = lineage?.failure ?? lineage?.behind;
  if (name) {
    found.onRecord += `, as ${batch?.lines ? "log" : "version"} ${name.number} of ${name.of} of ${quoted(name.subject)}, `
      + `named on ${provedDate(name.timestamp)}`;
    explain(found, `The name is the node’s word, from transaction ${name.id}.`,
      Boolean(batch?.lines) && "A log that was rewritten from its first line shows as one more log with this name.");
  } else if (demanded && lineage && !doubt) {
    return notValid("wrong_subject", `the record is not about ${quoted(subject)}`, "The node has no record by which the same key gave it this name.");
  } else if (demanded) {
    Object.assign(found, { result: NOT_PROVED, code: "subject_unproved" });
    qualify(found, found.code, `it is not proved that it has the name ${quoted(subject)}`);
    explain(found, "Only a node that is up to date knows the name of an archive or a log.", Boolean(doubt) && `Here ${doubt}.`);
  }
  if (found.result !== VALID) return null;
  const ended = name?.standing.status === "withdrawn" || name?.standing.status === "replaced" && !batch?.lines; // no log replaces a log
  const byName = ended && standing?.status === "current";
  addStatus(found, { ...facts, standing: byName ? name.standing : standing }, byName);
  addFork(found, facts);
  return null;
}

/** @param {Conclusion} found @param {Facts} facts */
function addFork(found, { lineage, continued }) {
  if (lineage?.fork) {
    explain(found, `Transaction ${lineage.fork.id} continued the log at that line earlier. `
      + "So this log was rewritten, or continued from an old copy of its receipt file.");
    qualify(found, "log_forked", `its key had recorded other lines from line ${lineage.fork.line} on`);
  } else if (lineage?.failure && found.status !== "unknown" && !(continued instanceof Error)) {
    explain(found, `The search for its name and for other branches failed: ${lineage.failure}.`);
    qualify(found, "status_unknown", "it is not known whether its issuer has recorded another version");
  }
}

/** @param {Conclusion} found @param {Facts} facts @param {boolean} byName the standing is that of its name */
function addStatus(found, { standing, blocks, unanswered }, byName) {
  const { status = "unknown", successor, latest, stolen_since: since } = standing ?? {};
  found.status = status;
  if (status === "stolen") {
    found.notice = `Its organisation has reported the key as stolen since block ${since}. `
      + "Ask the organisation whether it wrote the record.";
    qualify(found, status, "its key was reported stolen for that time");
  } else if (successor) {
    const last = !latest || latest.id === successor.id ? ""
      : ` The issuer’s last ${latest.withdrawal ? "record about the subject is a withdrawal," : "version came"} ${describeSuccessor(latest)}`;
    found.notice = `It was ${status} ${describeSuccessor(successor)}${last}`;
    qualify(found, status, byName && status === "replaced" ? "the archive has a later version" : `its issuer has ${status} it`);
  } else if (standing) {
    found.notice = "The node has no later record by which its issuer replaced or withdrew it.";
  } else {
    found.notice = "This page cannot know whether the issuer replaced or withdrew the record later"
      + `${found.organisation ? ", or reported its key as stolen" : ""}. Only a node of its chain that is up to date knows that.`
      + (unanswered ? ` Here ${unanswered}.` : blocks?.behind ? ` This node may be out of date: ${blocks.behind}.` : "");
  }
}

/**
 * Says whether the node has a later batch of a log.
 * @param {Conclusion} found @param {Facts} facts
 */
export function addEndOfLog(found, { continued }) {
  if (continued instanceof Error) {
    explain(found, `The search for a later batch failed: ${continued.message}.`);
    qualify(found, "status_unknown", "it is not known whether the log goes on");
  } else if (continued) {
    explain(found, `The node has the next batch in transaction ${continued}, so this receipt file is an old copy, or was cut.`);
    qualify(found, "log_goes_on", "the log goes on");
  }
}
