// The comparison of a single record with what the user has and demands: a file, a text, a name and a subject.

import { notProved, notValid } from "./conclusion.js";
import { batchOf, batchSummary, plural, recordOf } from "./format.js";
import { trimValue } from "./input.js";

/**
 * @typedef {import("./protocol.js").Transaction} Transaction
 * @typedef {import("./verdict.js").Demands} Demands
 */

const NAME_LETTERS = 255; // enough for any file, so that a verdict shows where two names differ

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
 * Says in a few words what is on record.
 * @param {Transaction} tx
 */
function describeRecord({ data, to, amount }) {
  const [batch, { subject, file, text = "", withdrawn }] = [batchOf(data), recordOf(data)];
  const about = subject ? ` about ${quoted(subject, 60)}` : "";
  if (batch) return batchSummary(batch);
  if (file) return `a file ${quoted(file.name, NAME_LETTERS)}${about}`;
  if (withdrawn) return `a withdrawal of the record${about}`;
  return data !== "" || to === "" ? `the text ${quoted(text, 60)}${about}` : `a payment of ${plural(amount, "unit")} to ${to}`;
}

/**
 * Returns the conclusion if the user asks for an item of a batch, which a single receipt does not have, or null.
 * @param {Transaction} tx @param {Demands} demands
 */
export function needsReceiptFile(tx, { content, name, text }) {
  const isBatch = batchOf(tx.data) !== null;
  if (isBatch && (content || name || text && text !== tx.data)) {
    return notProved("needs_receipt_file", `the receipt has only the root of ${describeRecord(tx)}, so nothing was compared`,
      "Choose the receipt file that lp2pnode record wrote, or the proof of one item.");
  }
  if (!content || !("entries" in content)) return null;
  return notProved("needs_receipt_file", `${content.name} is a folder, but the receipt is that of one record, so nothing was compared`,
    `The receipt is about ${describeRecord(tx)}. Choose the recorded file, or the receipt file of the archive.`);
}

/**
 * Returns the conclusion if the record is not the user's text or file, or lacks the demanded name, or null.
 * @param {Transaction} tx @param {Demands} demands
 */
export function wrongContent(tx, { content, name, text }) {
  const record = recordOf(tx.data);
  const about = `The receipt is about ${describeRecord(tx)}.`;
  if (text && text !== tx.data && (text !== record.text || record.withdrawn)) {
    const lineEnds = text === record.text?.replace(/\r\n?/g, "\n") && !record.withdrawn;
    return notValid("differs", `the text ${quoted(text, 60)} is not on record`, !lineEnds ? about
      : "The texts differ only in their line ends, which a browser changes. To compare those too, run lp2pnode verify with --text.");
  }
  if (content && "sha256" in content) {
    if (!record.file) return notValid("differs", `the record is a text, not the file ${content.name}`, about);
    if (content.sha256 !== record.file.sha256 || content.size !== record.file.size) {
      return notValid("differs", `${content.name} is not the file on record`, "The receipt may be valid for another file.");
    }
  }
  if (!name || record.file && sameName(record.file.name, name)) return null;
  return notValid("wrong_name", `the record is not of a file named ${quoted(name)}`, about);
}

/**
 * Returns the conclusion if the record is not about the demanded subject, or null. The id of its transaction is the
 * subject of a record that names none. Any other subject of an archive or a log is a name, which only a node knows.
 * @param {Transaction} tx @param {string} id @param {string} [demanded]
 */
export function wrongSubject(tx, id, demanded) {
  const { subject } = recordOf(tx.data);
  if (!demanded || [demanded, trimValue(demanded).normalize()].includes(subject ?? id)) return null; // by bytes, as nodes do
  if (batchOf(tx.data)) return null;
  return notValid("wrong_subject", `the record is not about ${quoted(demanded)}`,
    subject ? `Its subject is ${quoted(subject)}.` : "It has no subject.");
}

/**
 * Says what a proved record is, or which file of the user it matches. compared is false if the record stands for
 * content that the user has not given.
 * @param {Transaction} tx @param {Demands} demands
 */
export function provedContent(tx, { content, text }) {
  const { file } = recordOf(tx.data);
  if (!file || !content || !("path" in content)) {
    return { what: describeRecord(tx), renamed: false, compared: Boolean(text) || !file && !batchOf(tx.data) };
  }
  const [path, name] = ["/" + comparableName(content.path), comparableName(file.name)];
  const renamed = !path.endsWith("/" + name) && !path.endsWith("\\" + name);
  return { what: renamed ? `${content.name}, as ${quoted(file.name, NAME_LETTERS)},` : content.name, renamed, compared: true };
}
