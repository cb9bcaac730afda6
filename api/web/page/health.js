// Whether anything is wrong with the node: one line above every view.

import { h, update } from "./dom.js";
import { bytes, plural } from "./format.js";

/** @typedef {import("./api.js").Status & {waiting_votes?: import("./api.js").Check[]}} Status */

/** @param {string} text */
function sentence(text) {
  return text.charAt(0).toUpperCase() + text.slice(1) + (/[.!?]$/.test(text) ? "" : ".");
}

/**
 * Returns what is wrong with a node and what to do, in sentences.
 * @param {Status} st
 */
export function problems(st) {
  const failed = st.problems || [];
  const warnings = [st.duplicate, st.time_warning].filter((text) => text && !failed.some((c) => c.detail === text));
  return [
    ...failed.map((c) => ({ text: sentence(`${c.name}: ${c.detail}`), fix: c.fix ? sentence(c.fix) : "" })),
    ...warnings.map((text) => ({ text: sentence(/** @type {string} */ (text)), fix: "" })),
  ];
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

/** @param {Status} st */
function verdictWithoutProblems(st) {
  return st.cut_off ? "This node is cut off." : "✓ Nothing is wrong.";
}

/**
 * Draws the line. It is empty while the node does not answer.
 * @param {Element} line @param {import("./live.js").Live} live
 */
export function watchHealth(line, live) {
  const draw = () => {
    /** @type {Status | null} */
    const st = live.connected ? live.status : null;
    const found = st ? problems(st) : [];
    const syncing = found.length > 0 && (st?.problems || []).length === found.length
      && (st?.problems || []).every((c) => c.name === "sync");
    const reports = (st?.warnings || []).filter((c) => c.code === "duplicate_reported");
    const notes = [...reports, ...st?.waiting_votes || []];
    line.className = found.length > 0 && !syncing ? "wrong" : syncing || notes.length > 0 || st?.cut_off ? "busy" : "good";
    // Only the first words are announced to screen readers, because the others change all the time.
    update(line,
      st && h("p", {},
        h("b", { role: "status" },
          found.length === 0 ? verdictWithoutProblems(st) : syncing ? "This node is not ready yet." : "Something is wrong."),
        " ",
        found.length === 0
          ? nodeSummary(st)
          : found.length === 1 ? [found[0].text, " ", h("span", { class: "fix" }, found[0].fix)] : ""),
      found.length > 1 && h("ul", {}, found.map((p) => h("li", {}, p.text, " ", h("span", { class: "fix" }, p.fix)))),
      st?.cut_off && h("p", { class: "cutoff" },
        `This node may lack the latest records, and blocks that are not final may be reverted, because ${st.cut_off}.`),
      notes.map((v) =>
        h("p", { class: "vote" }, sentence(v.detail), " ", h("span", { class: "fix" }, sentence(v.fix || "")))));
  };
  live.addEventListener("status", draw);
  live.addEventListener("connection", draw);
  draw();
}
