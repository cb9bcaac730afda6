// Shows how a line of a log differs from the one on record, and names the usual reasons.

import { quoted } from "./content.js";
import { compressionOf } from "./formats.js";

/** @typedef {import("./batch.js").Leaf} Leaf */

const SHOWN_BEFORE = 20; // bytes before a difference

/** The letters of the bytes 0x80 to 0x9f in Windows-1252, which not all programs decode alike. */
const WINDOWS_LETTERS = "\u20ac\ufffd\u201a\u0192\u201e\u2026\u2020\u2021\u02c6\u2030\u0160\u2039\u0152\ufffd\u017d\ufffd"
  + "\ufffd\u2018\u2019\u201c\u201d\u2022\u2013\u2014\u02dc\u2122\u0161\u203a\u0153\ufffd\u017e\u0178";

/** @param {Uint8Array} line */
export function quoteLine(line) {
  return quoted(new TextDecoder("utf-8", { ignoreBOM: true }).decode(line.subarray(0, 256)), 60);
}

/**
 * Returns sentences with both lines. It leaves out a long start that they share.
 * @param {number} number @param {string} name of the log @param {Leaf} want @param {Leaf | null} got null at its end
 */
export function showLines(number, name, want, got) {
  const [a, b] = [want.line ?? [], got?.line ?? []];
  let from = 0;
  while (from < a.length && a[from] === b[from]) from++;
  from = from < 2 * SHOWN_BEFORE ? 0 : from - SHOWN_BEFORE;
  for (const least = from - 4; from > Math.max(0, least) && a[from] >> 6 === 2;) from--; // to the start of a letter
  const show = (/** @type {Leaf} */ { line, sum }) => line ? (from > 0 ? "…" : "") + quoteLine(line.subarray(from))
    : `a line of ${sum.replace(":", " bytes with SHA-256 ")}`;
  return [want.line || want.sum ? `Line ${number} on record is ${show(want)}.` : "", got ? `Line ${number} of ${name} is ${show(got)}.` : ""];
}

/**
 * Names a usual reason why a line of the log is not the one on record, or returns "".
 * @param {Leaf} recorded @param {Leaf | null} present
 */
export function causeOfChange(recorded, present) {
  if (!recorded.line || !present?.line) return "";
  const lines = [recorded.line, present.line];
  const [want, got] = lines.map((line) => Array.from(line, (b) => String.fromCharCode(b)).join("")); // a letter for each byte
  const [wantText, gotText] = lines.map((line) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(line));
  const sameWithout = (/** @type {RegExp} */ part) => want.replace(part, "") === got.replace(part, "");
  const fromWindows = (/** @type {string} */ bytes) => bytes.replace(/[\x80-\x9f]/g, (b) => WINDOWS_LETTERS[b.charCodeAt(0) - 0x80]);
  const format = compressionOf(lines[1]);
  if (format) return `The file is compressed with ${format}: unpack it first.`;
  if (sameWithout(/(?<![ \t\r])[ \t\r]+$/)) return "They differ only in trailing spaces, which an editor may add or remove.";
  if (sameWithout(/[\t-\r ]|\xc2\xa0/g)) return "They differ only in white space.";
  if (sameWithout(/\xef\xbb\xbf/g)) return "They differ only in a byte order mark.";
  if (got.includes("\0") && got.replaceAll("\0", "").replace(/\r$/, "") === want) {
    return "They differ only in zero bytes: the file may be in the encoding UTF-16 without a byte order mark.";
  }
  if (fromWindows(got) === wantText || fromWindows(want) === gotText) {
    return "They differ only in their encoding: one was converted between Windows-1252 and UTF-8.";
  }
  if (wantText !== gotText && wantText.normalize() === gotText.normalize()) return "They differ only in their Unicode form.";
  return got.startsWith(want + "\r") ? "The file has a CR without LF there, which ends no line." : "";
}
