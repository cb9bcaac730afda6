// The lines of files of any size: those of a receipt file, and those of a log (protocol §9.1).

import { concat, toHex } from "./bytes.js";
import { Sha256 } from "./sha256.js";

const MAX_LINE_BYTES = 1 << 20; // of a line whose text a receipt file has
const [LF, CR, QUOTE, BACKSLASH, OPEN_BRACE, CLOSE_BRACE] = [...'\n\r"\\{}'].map((c) => c.charCodeAt(0));

/**
 * Yields the pieces of each line, without its LF. end is "LF" or "file" for the last piece of a line, and else "".
 * @param {AsyncIterable<Uint8Array>} parts
 */
async function* linePieces(parts) {
  let open = false;
  for await (const part of parts) {
    for (let at = 0; at < part.length;) {
      const end = part.indexOf(LF, at);
      open = end < 0;
      yield { piece: part.subarray(at, open ? part.length : end), end: open ? "" : "LF" };
      at = open ? part.length : end + 1;
    }
  }
  if (open) yield { piece: new Uint8Array(), end: "file" };
}

/**
 * Yields each line, and whether it has a line end. It throws a RangeError at a line of more than limit bytes.
 * @param {AsyncIterable<Uint8Array>} parts @param {number} limit
 */
async function* wholeLines(parts, limit) {
  let [pieces, size] = [/** @type {Uint8Array[]} */ ([]), 0];
  for await (const { piece, end } of linePieces(parts)) {
    pieces.push(piece);
    size += piece.length;
    if (size > limit) throw new RangeError(`it has more than ${limit} bytes`);
    if (end === "") continue;
    yield { line: pieces.length === 1 ? piece : concat(...pieces), ended: end === "LF" };
    [pieces, size] = [[], 0];
  }
}

/**
 * Returns how many objects are open after a line of JSON. After a string that does not end in its line, none is.
 * @param {Uint8Array} line @param {number} depth before the line
 */
function depthAfter(line, depth) {
  let inString = false;
  for (let at = 0; at < line.length; at++) {
    const b = line[at];
    if (b === QUOTE) inString = !inString;
    else if (inString) at += b === BACKSLASH ? 1 : 0;
    else depth += b === OPEN_BRACE ? 1 : b === CLOSE_BRACE ? -1 : 0;
  }
  return inString ? 0 : depth;
}

/**
 * Yields each line like wholeLines, but all lines of an indented object as one. lines is their number. If the object
 * does not end, what it yields is no JSON.
 * @param {AsyncIterable<Uint8Array>} parts @param {number} limit
 */
export async function* jsonValues(parts, limit) {
  let [joined, size, lines, depth] = [new Uint8Array(), 0, 0, 0];
  for await (const { line, ended } of wholeLines(parts, limit)) {
    depth = depthAfter(line, depth);
    if (lines === 0 && depth <= 0) {
      yield { line, lines: 1, ended };
      depth = 0;
      continue;
    }
    if (size + line.length >= joined.length) joined = concat(joined, new Uint8Array(joined.length + line.length + 1));
    joined.set(line, size);
    joined[size + line.length] = LF;
    [size, lines] = [size + line.length + 1, lines + 1];
    if (depth > 0 && ended && size <= limit) continue;
    yield { line: joined.slice(0, size), lines, ended };
    [size, lines, depth] = [0, 0, 0];
  }
  if (lines > 0) yield { line: joined.slice(0, size), lines, ended: true };
}

/**
 * Yields each line of a log, without its last CR. Of a line above MAX_LINE_BYTES, it yields only "size:hash".
 * @param {AsyncIterable<Uint8Array>} parts @returns {AsyncGenerator<import("./batch.js").Leaf>}
 */
export async function* logLines(parts) {
  /** @type {Sha256 | null} */
  let hash = null;
  let line = new Uint8Array(); // what hash does not have
  for await (const { piece, end } of linePieces(parts)) {
    line = line.length === 0 ? /** @type {typeof line} */ (piece) : concat(line, piece);
    const size = line.length - (line.at(-1) === CR ? 1 : 0); // that CR may end the line
    if (hash || size > MAX_LINE_BYTES) {
      (hash ??= new Sha256()).update(line.subarray(0, size));
      line = line.subarray(size);
    }
    if (end === "") continue;
    yield hash ? { path: "", line: null, sum: `${hash.length}:${toHex(hash.digest())}` } : { path: "", line: line.subarray(0, size), sum: "" };
    [hash, line] = [null, new Uint8Array()];
  }
}
