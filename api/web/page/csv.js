// Records as CSV, with the same bytes as lp2pnode records --csv.

import { batchOf } from "./format.js";

export const CSV_HEADER =
  "\ufefftime,organisation,key,kind,name,subject,text,sha256,size,items,status,final,block,transaction,basis\r\n";

const NO_LETTER = /^\P{L}/u; // with the flag i, it would match the Greek iota
const NOT_TEXT = /^(true|false|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[ ./,-]*\d[\d ./,:-]*) *$/iu;
const LATER_FORMULA = /([;\t\r\n])([ "]*[=+@-])/g; // where the separator is the semicolon, a cell begins there

/**
 * Returns a user's text as a cell. It has an apostrophe where a spreadsheet would see a formula, a number or a date.
 * @param {string} [text]
 */
function textCell(text = "") {
  const safe = (NO_LETTER.test(text) || NOT_TEXT.test(text) ? "'" : "") + text.replace(LATER_FORMULA, "$1'$2").replaceAll("\0", "\ufffd");
  return safe && `"${safe.replaceAll('"', '""')}"`;
}

/**
 * Returns the line of a record.
 * @param {import("./api.js").RecordEntry} r @param {boolean} behind whether the node may lack the latest records
 */
export function csvLine(r, behind) {
  const [batch, sha256] = [r.withdrawal ? null : batchOf(r.text ?? ""), r.file?.sha256 ?? ""];
  const kind = r.file ? "file" : r.withdrawal ? "withdrawal" : batch?.files ? "archive" : batch ? "log" : "text";
  return [
    new Date(r.timestamp).toISOString(), textCell(r.organisation), r.from, kind,
    textCell(r.file?.name), textCell(r.subject), textCell(r.text),
    /^\d+(e\d+)?$/.test(sha256) ? textCell(sha256) : sha256, r.file?.size, batch?.files ?? batch?.lines,
    behind && r.standing.status === "current" ? "unknown" : r.standing.status, r.settled ? "yes" : "no",
    r.height, r.id, "the node's word",
  ].join() + "\r\n";
}
