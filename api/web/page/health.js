// Whether anything is wrong with the node or its validators: a summary above every view.

import { h, update } from "./dom.js";
import { bytes, plural } from "./format.js";
import { nameOf, statesOf } from "./validators.js";

/**
 * @typedef {import("./api.js").Status} Status
 * @typedef {import("./api.js").Validators} Validators
 * @typedef {{code?: string, failed: boolean, text: string, fix: string}} Problem failed is false for a warning
 */

/** @param {string} text */
function sentence(text) {
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? "" : ".");
}

/** @param {import("./api.js").Check} check @param {boolean} failed @returns {Problem} */
function problemOf({ name, code, detail, fix }, failed) {
  return { code, failed, text: sentence(name ? `${name}: ${detail}` : detail), fix: fix ? sentence(fix) : "" };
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
  if (st.time_warning && !reported.has("clock_wrong")) add(undefined, st.time_warning);
  for (const { validator, state } of statesOf(validators)) {
    const who = "validator " + nameOf(validator);
    if (state === "equivocated") add("validator_contradicts", `${who} has equivocated`, "contact its operator");
    if (state === "missing") add("validator_missing", `${who} is missing: ${validator.missing}`, "contact its operator");
    if (state === "away") add(undefined, `${who} is not connected, and has not taken part in the latest votes`);
  }
  return [...failed.map((c) => problemOf(c, true)), ...warnings.map((c) => problemOf(c, false))];
}

/**
 * Returns the peers, free disk space and version of a node in one line.
 * @param {Status} st
 */
export function nodeSummary(st) {
  const version = st.agent.split(" ")[0].replace("/", " ");
  return [plural(st.peers, "peer"), st.disk_free && `${bytes(st.disk_free)} of disk free`, version]
    .filter((x) => x)
    .join(", ") + ".";
}

/**
 * Returns the first words of the summary, and the class that colours it.
 * @param {Status} st @param {Problem[]} found
 */
function verdictOf(st, found) {
  const failed = found.filter((p) => p.failed);
  if (failed.some((p) => p.code !== "catching_up")) return { tone: "wrong", words: "Something is wrong." };
  if (failed.length > 0) return { tone: "busy", words: "This node is not ready yet." };
  if (found.length > 0) return { tone: "busy", words: "Something needs attention." };
  if (st.cut_off) return { tone: "busy", words: "This node is cut off." };
  return { tone: st.waiting_votes?.length ? "busy" : "good", words: "✓ Nothing is wrong." };
}

/** @param {string} tag @param {Problem} problem */
function problemElement(tag, { code, text, fix }) {
  return h(tag, { "data-code": code }, text, " ", h("span", { class: "fix" }, fix));
}

/** How long a status counts without an event stream. The page asks every three seconds. */
const STATUS_LASTS_MS = 7000;

/**
 * Draws the summary. It is empty while the node does not answer. A node with a damaged store or a stuck ledger opens no
 * event stream, but its status says why.
 * @param {Element} line @param {import("./live.js").Live} live
 */
export function watchHealth(line, live) {
  let hasAnswered = false;
  let expiry = 0;
  const draw = () => {
    const st = live.connected || hasAnswered ? live.status : null;
    if (!st) return update(line);
    const found = problems(st, live.validators);
    const { tone, words } = verdictOf(st, found);
    line.className = tone;
    // Only the first words are announced to screen readers, because the others change all the time.
    update(line,
      h("p", {},
        h("b", { role: "status" }, words), " ",
        found.length === 0 && nodeSummary(st),
        found.length === 1 && problemElement("span", found[0])),
      found.length > 1 && h("ul", {}, found.map((p) => problemElement("li", p))),
      st.cut_off && h("p", { class: "cutoff", "data-code": st.cut_off_code },
        `This node may lack the latest records, and blocks that are not final may be reverted, because ${st.cut_off}.`),
      (st.waiting_votes ?? []).map((v) =>
        h("p", { class: "vote" }, sentence(v.detail), " ", h("span", { class: "fix" }, sentence(v.fix || "")))));
  };
  const forget = () => {
    hasAnswered = false;
    draw();
  };
  const noteStatus = () => {
    hasAnswered = true;
    window.clearTimeout(expiry);
    expiry = window.setTimeout(forget, STATUS_LASTS_MS);
    draw();
  };
  live.addEventListener("status", noteStatus);
  live.addEventListener("connection", forget);
  noteStatus();
}
