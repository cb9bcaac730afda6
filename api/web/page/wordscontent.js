// The words about a receipt that cannot be read, and about the content of a single record.

import { ARCHIVE } from "./batch.js";
import { quoted } from "./content.js";
import { batchOf, batchSummary, plural, recordOf } from "./format.js";

/**
 * @typedef {import("./findings.js").Report} Report
 * @typedef {import("./verdict.js").Decoded} Decoded
 * @typedef {Record<string, (f: import("./findings.js").Finding, v: Decoded, report: Report) => import("./words.js").Phrase>}
 *   ReceiptPhrases by code. v is null for the findings that leave no receipt.
 */

const NAME_LETTERS = 255; // enough for any file, so that a verdict shows where two names differ
const MAY_BE_THE_FILE = "If this is the recorded file, choose it under “File or folder”, and its receipt here.";

/**
 * Says in a few words what is on record.
 * @param {Decoded} v
 */
function describeRecord({ receipt: { transaction: { data, to, amount } } }) {
  const [batch, { subject, file, text = "", withdrawn }] = [batchOf(data), recordOf(data)];
  const about = subject ? ` about ${quoted(subject, 60)}` : "";
  if (batch) return batchSummary(batch);
  if (file) return `a file ${quoted(file.name, NAME_LETTERS)}${about}`;
  if (withdrawn) return `a withdrawal of the record${about}`;
  return data !== "" || to === "" ? `the text ${quoted(text, 60)}${about}` : `a payment of ${plural(amount, "coin")} to ${to}`;
}

/** @param {Decoded} v */
function aboutRecord(v) {
  return `The receipt is about ${describeRecord(v)}.`;
}

/**
 * Says what a proved record is, or which file of the user it matches.
 * @param {Report} report
 */
export function sayContent(report) {
  const [v, { content }] = [/** @type {Decoded} */ (report.v), report.demands];
  const { file } = recordOf(v.receipt.transaction.data);
  if (!file || !content) return describeRecord(v);
  const renamed = report.has("other_name") || report.demands.name && content.name !== file.name;
  return renamed ? `${content.name}, as ${quoted(file.name, NAME_LETTERS)},` : content.name;
}

/** @type {ReceiptPhrases} */
export const CONTENT_PHRASES = {
  damaged: ({ detail: { part, why } }) => ({
    claim: part === "proof" ? "the proof was cut off or changed"
      : part === "form" ? "this is not a receipt, or a part of it is damaged" : "the receipt was changed or forged: its parts do not fit together",
    basis: [`The reason: ${why}.`, part === "proof" && "Ask for another copy.", part === "form" && MAY_BE_THE_FILE],
  }),
  cannot_check: ({ detail: format }) => {
    if (format.version) {
      return {
        claim: `the receipt has blocks of version ${format.version}, which this verifier does not know`,
        basis: ["Verify it with a newer release of lp2pnode, or with a page that such a release has made."],
      };
    }
    if (format === "time-stamp") {
      return { claim: "this verifier cannot check a time-stamp or a signature", basis: ["Run lp2pnode verify with this file, and with --file for the document."] };
    }
    if (format === "PDF") {
      return {
        claim: "this verifier cannot check a PDF as a receipt",
        basis: [MAY_BE_THE_FILE, "To check a time-stamp in the PDF, save its signature with pdfsig -dump, and give that to lp2pnode verify."],
      };
    }
    return { claim: `this verifier cannot check a receipt that is compressed with ${format}`, basis: ["Unpack it first.", MAY_BE_THE_FILE] };
  },
  differs: ({ detail }, v, { demands: { content, text = "" } }) => {
    const record = recordOf(v.receipt.transaction.data);
    if (detail.kind === "file") {
      return record.file ? { claim: `${content?.name} is not the file on record`, basis: ["The receipt may be valid for another file."] }
        : { claim: `the record is a text, not the file ${content?.name}`, basis: [aboutRecord(v)] };
    }
    const lineEnds = text === record.text?.replace(/\r\n?/g, "\n") && !record.withdrawn;
    return {
      claim: `the text ${quoted(text, 60)} is not on record`,
      basis: [!lineEnds ? aboutRecord(v)
        : "The texts differ only in their line ends, which a browser changes. To compare those too, run lp2pnode verify with --text."],
    };
  },
  wrong_name: (_, v, { demands: { name = "" } }) => ({ claim: `the record is not of a file named ${quoted(name)}`, basis: [aboutRecord(v)] }),
  wrong_subject: ({ detail }, v, { demands }) => {
    const { subject } = recordOf(v.receipt.transaction.data);
    return {
      claim: `the record is not about ${quoted(demands.subject ?? "")}`,
      basis: [detail?.ofBatch ? "The node has no record by which the same key gave it this name."
        : subject ? `Its subject is ${quoted(subject)}.` : "It has no subject."],
    };
  },
  needs_receipt_file: (_, v, { demands: { content } }) => batchOf(v.receipt.transaction.data) ? {
    claim: `the receipt has only the root of ${describeRecord(v)}, so nothing was compared`,
    basis: ["Choose the receipt file that lp2pnode record wrote, or the proof of one item."],
  } : {
    claim: `${content?.name} is a folder, but the receipt is that of one record, so nothing was compared`,
    basis: [aboutRecord(v), "Choose the recorded file, or the receipt file of the archive."],
  },
  no_receipt_yet: (_f, _v, { items }) => items?.format !== ARCHIVE ? { claim: "no line of the receipt file has a receipt yet" } : {
    claim: "the receipt file has no receipt yet",
    basis: ["If lp2pnode record still runs, wait until it ends. If it was interrupted, repeat that command.",
      "If a node’s page has saved the file, drop it there, and save it again with its receipt. Otherwise get a whole copy of the receipt file."],
  },
  other_name: () => ({}),
  not_compared: () => ({}),
};
