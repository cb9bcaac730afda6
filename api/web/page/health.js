// The summary above every view: one sentence for the reader, and the diagnosis for the operator under Details.

import { h, update } from "./dom.js";
import { bytes, count, plural } from "./format.js";
import { impactOf } from "./impact.js";
import { nameOf, statesOf } from "./validators.js";
import { joinApplications } from "./votes.js";

/**
 * @typedef {import("./api.js").Status} Status
 * @typedef {import("./api.js").Validators} Validators
 * @typedef {{code?: string, text: string, fix: string}} Problem
 */

/** @param {string} text */
export function sentence(text) {
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? "" : ".");
}

/** @param {import("./api.js").Check} check @returns {Problem} */
function problemOf({ name, code, detail, fix }) {
  return { code, text: sentence(name ? `${name}: ${detail}` : detail), fix: fix ? sentence(fix) : "" };
}

/**
 * Returns every failed check and every warning of a node, whatever its code. It adds what only other fields of the
 * status or the list of validators show.
 * @param {Status} st @param {Validators | null} validators
 */
export function problems(st, validators) {
  const failed = st.problems ?? [];
  const warnings = [...st.warnings ?? []];
  const reported = new Set([...failed, ...warnings].map((c) => c.code));
  const add = (/** @type {string | undefined} */ code, /** @type {string} */ detail, fix = "") => {
    if (code === undefined || !reported.has(code)) warnings.push({ name: "", code, detail, fix });
  };
  if (st.duplicate && !reported.has("duplicate_key")) add("key_copied", st.duplicate);
  if (st.time_warning && !st.ended && !reported.has("clock_wrong")) add(undefined, st.time_warning);
  for (const { validator, state } of statesOf(st.ended ? null : validators)) {
    const who = "validator " + nameOf(validator);
    if (state === "equivocated") add("validator_contradicts", `${who} has equivocated`, "contact its operator");
    if (state === "missing") add("validator_missing", `${who} is missing: ${validator.missing}`, "contact its operator");
    if (state === "away") add(undefined, `${who} is not connected, and its votes do not arrive through other nodes either`);
  }
  return [...failed, ...warnings].map(problemOf);
}

/**
 * Returns the peers, pin, free disk space and version of a node in one line.
 * @param {Status} st
 */
export function nodeSummary(st) {
  const version = st.agent.split(" ")[0].replace("/", " ");
  const pin = st.pin && !st.pin.missing && `block ${count(st.pin.height)} pinned`;
  return [plural(st.peers, "peer"), pin, st.disk_free && `${bytes(st.disk_free)} of disk free`, version]
    .filter((x) => x)
    .join(", ") + ".";
}

/**
 * Returns what the operator needs to know. If several problems in a row have the same advice, only the last one shows it.
 * @param {Status} st @param {Validators | null} validators
 */
function diagnosis(st, validators) {
  const found = problems(st, validators);
  const advice = (/** @type {string} */ fix) => h("span", { class: "fix" }, fix);
  const items = found.map(({ code, text, fix }, i) => h("li", { "data-code": code }, text, " ", fix !== found[i + 1]?.fix && advice(fix)));
  if (st.cut_off && !st.ended) {
    items.push(h("li", { class: "cutoff", "data-code": st.cut_off_code },
      `This node may lack the latest records, and blocks that are not final may be reverted, because ${st.cut_off}.`));
  }
  for (const vote of joinApplications(st.votes ?? [])) {
    items.push(h("li", { class: "vote" }, sentence(vote.detail), vote.fix && [" ", advice(sentence(vote.fix))]));
  }
  return items;
}

/**
 * Returns the sentence. Screen readers announce only this part, because the others change all the time.
 * @param {string} words @param {string} [rest]
 */
function headline(words, rest) {
  return h("p", {}, h("b", { role: "status" }, words), rest && " " + rest);
}

/**
 * Returns a sentence about the most pressing vote, or "" if there is none.
 * @param {Status} st
 */
function voteSummary({ votes: ballots = [], waiting_votes: waiting = [] }) {
  const votes = joinApplications(ballots);
  const decided = votes.find((vote) => vote.decided_at);
  if (decided) return `The validators have decided to ${decided.goal}, but that is not final yet.`;
  if (waiting.length > 0) return "A governance vote waits for this node’s operator.";
  if (votes.length > 1) return `${count(votes.length)} governance votes are open.`;
  const other = votes.find((vote) => vote.kind !== "end"); // impactOf tells of the end
  return other ? `The validators are voting on whether to ${other.goal}.` : "";
}

/**
 * Returns the summary, and the class that colours it.
 * @param {Status} st @param {Validators | null} validators
 */
function summaryOf(st, validators) {
  const { recording, words } = impactOf(st, validators);
  const items = diagnosis(st, validators);
  const details = items.length > 0 && h("details", {}, h("summary", {}, "Details"), h("ul", {}, items));
  if (words === "") {
    // A vote never expires, so an open one that asks nothing of this node does not colour every view.
    const isPressing = st.waiting_votes?.length || st.votes?.some((vote) => vote.decided_at);
    if (isPressing) return { tone: "busy", parts: [headline(voteSummary(st)), details] };
    return { tone: "good", parts: [headline("✓ Nothing is wrong.", voteSummary(st) || nodeSummary(st)), details] };
  }
  const isDeciding = st.votes?.some((vote) => vote.decided_at && vote.kind !== "end"); // the words tell of the end
  const rest = isDeciding || recording === "works" ? voteSummary(st) : "";
  const isCalm = recording === "ended" && !st.problems?.length;
  return { tone: isCalm ? "calm" : recording === "paused" ? "wrong" : "busy", parts: [headline(words, rest), details] };
}

/**
 * Returns the word and the class of the indicator in the header while the page is connected. The header stays on the
 * screen when the summary has scrolled away, so the indicator is green only if nothing is wrong.
 * @param {Status} st @param {Validators | null} validators
 */
export function indicatorOf(st, validators) {
  const { recording, words } = impactOf(st, validators);
  if (recording === "paused") return { word: "paused", tone: "wrong" };
  if (recording === "ended") return { word: "ended", tone: "" };
  return { word: "live", tone: words === "" ? "live" : "busy" };
}

const NO_ANSWER = "This node does not answer, so you cannot check or record documents here until it is back.";

/** How long a status counts without an event stream. The page asks every three seconds. */
const STATUS_LASTS_MS = 7000;

/**
 * Draws the summary. A node with a damaged store or a stuck ledger opens no event stream, but its status says why, so
 * the summary is empty between the loss of the stream and the next status or its expiry.
 * @param {Element} line @param {import("./live.js").Live} live
 */
export function watchHealth(line, live) {
  let hasAnswered = false;
  let hasExpired = false;
  let expiry = 0;
  const draw = () => {
    const st = live.connected || hasAnswered ? live.status : null;
    const { tone, parts } = st ? summaryOf(st, live.validators) : { tone: "wrong", parts: [hasExpired && headline(NO_ANSWER)] };
    line.className = tone;
    update(line, parts);
  };
  const forget = () => {
    hasAnswered = false;
    draw();
  };
  const noteStatus = () => {
    hasAnswered = true;
    hasExpired = false;
    window.clearTimeout(expiry);
    expiry = window.setTimeout(() => {
      hasExpired = true;
      forget();
    }, STATUS_LASTS_MS);
    draw();
  };
  live.addEventListener("status", noteStatus);
  live.addEventListener("connection", forget);
  noteStatus();
}
