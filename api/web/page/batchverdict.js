// The findings about the items of an archive or a log, or about one item (protocol §9.4). They pass the vectors of
// package record.

import { ARCHIVE, extendsLine, LOG } from "./batch.js";
import { countOf } from "./compare.js";
import { NOT_PROVED, NOT_VALID, VALID } from "./findings.js";

/**
 * @typedef {import("./compare.js").Comparison} Comparison
 * @typedef {import("./findings.js").Report} Report
 */

/**
 * Adds the findings about the items to those about their receipt.
 * @param {Report} report @param {Comparison} c
 */
export function judgeItems(report, c) {
  if (report.isRefuted()) return; // so the items mean nothing
  if (c.erased > 0) report.addOfItems(isAboutIntactFile(report, c) && !report.demands.complete ? VALID : report.resultOf("erased"), "erased");
  if (c.erased > 0 && c.erased === c.items) report.addOfItems(NOT_PROVED, "all_erased");
  checkDemandsOfItems(report, c);
  checkDifferences(report, c);
  checkCoverage(report, c);
  if (c.log.restarted) report.addOfItems(report.resultOf("log_restarted"), "log_restarted");
  if (c.leaf && report.facts.lineage?.repeatedLine === c.number) report.addOfItems(VALID, "line_extended"); // the proof itself cannot show that
  if (c.format !== LOG) return;
  checkLongerLines(report, c);
  checkGrowth(report, c);
}

/**
 * Reports whether the user has passed one file that equals an item of an archive, so that erased items do not concern
 * it. A file with another name than its item may have been put in the place of an erased one.
 * @param {Report} report @param {Comparison} c
 */
function isAboutIntactFile(report, c) {
  return c.item !== "" && (!c.renamed || Boolean(report.demands.name));
}

/** @param {Report} report @param {Comparison} c */
function checkDemandsOfItems(report, c) {
  const { name, text } = report.demands;
  if (name && c.format !== ARCHIVE && !c.item) report.addOfItems(NOT_PROVED, "cannot_check", { demand: "name" });
  else if (name && !c.named) report.addOfItems(NOT_VALID, "wrong_name");
  if (text && c.format === LOG) report.addOfItems(NOT_PROVED, "cannot_check", { demand: "text" });
  if (c.compression) report.addOfItems(NOT_PROVED, "cannot_check", { demand: "content" });
}

/** @param {Report} report @param {Comparison} c */
function checkDifferences(report, c) {
  const nodeHasLongerLine = report.has("line_extended");
  for (const m of c.mismatches) {
    if (m.kind === "line" && nodeHasLongerLine && m.got && extendsLine(m.got, m.want)) report.addOfItems(NOT_PROVED, "line_extended", m.line);
    else report.addOfItems(NOT_VALID, "differs", m);
  }
  const explained = c.mismatches.some(({ kind }) => kind === "line" || kind === "file");
  if (!explained && countOf(c, "changed", "missing", "new") > 0) report.addOfItems(NOT_VALID, "differs", { kind: "folder" });
  if (c.renamed && !report.demands.name && !report.has("differs")) report.addOfItems(VALID, "other_name");
}

/**
 * Notes what was not compared.
 * @param {Report} report @param {Comparison} c
 */
function checkCoverage(report, c) {
  if (countOf(c, "left_out") > 0) report.addOfItems(NOT_PROVED, "left_out");
  else if (c.files === 0 && !report.has("all_erased")) report.addOfItems(NOT_PROVED, "excluded");
  if (c.ignored.length + c.excluded.length > 0 && !report.has("excluded")) report.addOfItems(VALID, "excluded");
  if (countOf(c, "unreadable") > 0) report.addOfItems(NOT_PROVED, "unreadable");
  if (c.rival) report.addOfItems(c.doubtful ? NOT_PROVED : VALID, "ambiguous_path");
  if (!report.demands.content && !report.demands.text) report.addOfItems(VALID, "not_compared");
}

/**
 * Notes the lines that have become longer since they were recorded. Nobody signs the mark of an unended line, or an
 * item that waits for its receipt, so neither may pass as growth.
 * @param {Report} report @param {Comparison} c
 */
function checkLongerLines(report, { items, unproved, log: { recorded, longer, repeated } }) {
  if (items - unproved < recorded) report.addOfItems(NOT_PROVED, "line_extended", recorded);
  else if (longer > 0 && longer <= recorded) report.addOfItems(NOT_PROVED, "line_extended", longer);
  if (repeated.length > 0) report.addOfItems(VALID, "line_extended");
}

/**
 * Notes the lines that have no receipt. A cut receipt file with a forged end looks the same, so it counts against them
 * if the node has another batch in their place.
 * @param {Report} report @param {Comparison} c
 */
function checkGrowth(report, { unproved, log: { grownAfter, cutLine } }) {
  const [grown, waits] = [grownAfter !== null, unproved > 0 || cutLine > 0];
  if (report.continued && (grown || waits)) report.addOfItems(grown ? NOT_VALID : NOT_PROVED, "log_goes_on");
  else if (grown) report.addOfItems(NOT_PROVED, "log_grown");
  if (waits && report.v) report.addOfItems(NOT_PROVED, "no_receipt_yet");
}
