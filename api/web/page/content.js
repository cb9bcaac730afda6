// The comparison of a single record with what the user has and demands: a file, a text, a name and a subject.

import { NOT_PROVED, NOT_VALID, VALID } from "./findings.js";
import { batchOf, recordOf } from "./format.js";
import { trimValue } from "./input.js";

/** @typedef {import("./verdict.js").Check} Check */

/**
 * Returns a name in a form that does not depend on the system that wrote it: in NFC, and without the U+034F that
 * some normalisers put into a long row of combining marks.
 * @param {string} name
 */
export function comparableName(name) {
  return name.replaceAll("\u034f", "").normalize();
}

/** @param {string} a @param {string} b */
export function sameName(a, b) {
  return comparableName(a) === comparableName(b);
}

/**
 * Returns the start of a text in quotes. No text can end them.
 * @param {string} text @param {number} [letters]
 */
export function quoted(text, letters = Infinity) {
  const start = [...text.slice(0, 2 * letters)].slice(0, letters).join("");
  return JSON.stringify(start) + (start === text ? "" : "…");
}

/**
 * Returns the spellings by which a subject that the user has entered may be on record. Nodes compare their bytes.
 * @param {string} subject
 */
export function spellingsOf(subject) {
  return [subject, trimValue(subject).normalize()];
}

/** @param {string} path of the user's file, or "" if it has none @param {string} name on record */
function isRenamed(path, name) {
  return path !== "" && !["/", "\\"].some((separator) => ("/" + comparableName(path)).endsWith(separator + comparableName(name)));
}

/**
 * Compares the user's file, text and name with a single record. With a receipt file, they are about its items instead.
 * @type {Check}
 */
export function checkContent(report, { receipt: { transaction: { data } } }) {
  if (report.items) return;
  const { content, name, text, complete } = report.demands;
  const [isBatch, { file, text: recorded, withdrawn }] = [batchOf(data) !== null, recordOf(data)];
  if (isBatch && (content || name || complete || text && text !== data)) {
    report.add(NOT_PROVED, "needs_receipt_file");
    return;
  }
  if (text && text !== data && (text !== recorded || withdrawn)) report.add(NOT_VALID, "differs", { kind: "text" });
  if (name && !(file && sameName(file.name, name))) report.add(NOT_VALID, "wrong_name");
  if (!content) {
    if (!text && (file || isBatch)) report.add(VALID, "not_compared");
  } else if ("entries" in content) {
    report.add(NOT_PROVED, "needs_receipt_file");
  } else if (content.sha256 !== file?.sha256 || content.size !== file.size) {
    report.add(NOT_VALID, "differs", { kind: "file" });
  } else if (!name && isRenamed(content.path, file.name)) {
    report.add(VALID, "other_name");
  }
}

/**
 * The id of its transaction is the subject of a record that names none. Any other subject of an archive or a log is a
 * name, which only a node knows.
 * @type {Check}
 */
export function checkSubject(report, { id, receipt: { transaction: { data } } }) {
  const { subject } = report.demands;
  if (subject && !batchOf(data) && !spellingsOf(subject).includes(recordOf(data).subject ?? id)) report.add(NOT_VALID, "wrong_subject");
}
