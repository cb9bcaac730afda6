// What became of a proved record. It was on record all the same, so the conclusion stays valid.

import { explain, qualify } from "./conclusion.js";
import { provedDate } from "./trust.js";

/**
 * @typedef {import("./conclusion.js").Conclusion} Conclusion
 * @typedef {import("./verdict.js").Facts} Facts
 * @typedef {{id: string, height: number, timestamp: number, settled: boolean, withdrawal?: boolean}} Successor
 * @typedef {{status: string, successor?: Successor, latest?: Successor, stolen_since?: number}} Standing a node's word
 */

/** @param {Successor} s */
function describeSuccessor(s) {
  return `on ${provedDate(s.timestamp)} with transaction ${s.id} in block ${s.height}${s.settled ? "" : ", which is not final yet"}.`;
}

/** @param {Conclusion} found @param {Facts} facts */
export function addStanding(found, { standing, blocks, unanswered }) {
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
    qualify(found, status, `its issuer has ${status} it`);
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
