// The data of a proof, which is one HTML file with a receipt, a genesis file and a checker (protocol §9.5). The
// results are those of package prooffile.

import { readText } from "./input.js";

/** @typedef {{receipt: Uint8Array, tlogProof: Uint8Array}} ProofParts tlogProof is empty if the proof has none */

export const MAX_PROOF_BYTES = 32 << 20;
const PROOF_START_BYTES = 4096; // of the text, in which the receipt begins
const PART_LINE_BYTES = 57; // are 76 letters of base64

/** A text begins as a proof, but a part cannot be decoded. */
export class DamagedProof extends Error {}

/** @type {(edge: "BEGIN" | "END", label: string) => string} */
const partMark = (edge, label) => `-----${edge} LP2P ${label}-----`;

/** @param {Uint8Array} bytes */
const looseText = (bytes) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);

/** @param {Blob} file @param {number} size how many of its bytes are read */
async function looseStart(file, size) {
  return looseText((await readText(file.slice(0, size), Infinity)).subarray(0, PROOF_START_BYTES));
}

/**
 * Reports whether a file begins as a proof.
 * @param {Blob} file
 */
export async function isProof(file) {
  if (/^[ \t\r\n]*[^< \t\r\n]/.test(await looseStart(file, 64))) return false; // most files need no more
  const start = await looseStart(file, 2 * PROOF_START_BYTES + 16);
  return /^[ \t\r\n]*</.test(start) && start.includes(partMark("BEGIN", "RECEIPT"));
}

/**
 * Decodes the first part with a label, and returns the text after it too.
 * @param {string} text @param {string} label
 */
export function cutPart(text, label) {
  const [begin, end] = [partMark("BEGIN", label), partMark("END", label)];
  const from = text.indexOf(begin) + begin.length;
  const to = text.indexOf(end, from);
  if (from < begin.length || to < 0) throw new DamagedProof(`its part ${label} has no end`);
  const body = text.slice(from, to).replace(/[ \t\r\n]+/g, "");
  let decoded = "";
  try {
    decoded = atob(body);
  } catch { /* the comparison below fails */ }
  if (btoa(decoded) !== body) throw new DamagedProof(`its part ${label} is not base64`);
  const content = new Uint8Array(decoded.length);
  for (let i = 0; i < content.length; i++) content[i] = decoded.charCodeAt(i);
  return { content, rest: text.slice(to + end.length) };
}

/**
 * Returns the first receipt of a proof, and the tlog-proof if it comes next. Nothing after them counts, because the
 * maker of the file chose its genesis file and its code. Returns null for a file that is no proof.
 * @param {Blob} file @returns {Promise<ProofParts | null>}
 */
export async function readProof(file) {
  if (!await isProof(file)) return null;
  const { content: receipt, rest } = cutPart(looseText(await readText(file, MAX_PROOF_BYTES)), "RECEIPT");
  const witnessed = rest.replace(/^[ \t\r\n]+/, "").startsWith(partMark("BEGIN", "TLOG PROOF"));
  return { receipt, tlogProof: witnessed ? cutPart(rest, "TLOG PROOF").content : new Uint8Array() };
}

/** @param {string} label @param {Uint8Array} content */
export function encodePart(label, content) {
  const lines = [partMark("BEGIN", label)];
  for (let at = 0; at < content.length; at += PART_LINE_BYTES) {
    lines.push(btoa(String.fromCharCode(...content.subarray(at, at + PART_LINE_BYTES))));
  }
  return lines.concat(partMark("END", label), "").join("\n");
}
