// The lines of files of any size: those of a receipt file, and those of a log (protocol §9.1).

import { concat, toHex } from "./bytes.js";
import { Sha256 } from "./sha256.js";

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
 * Yields the size and the SHA-256 of each line of a log, without its last CR, as "size:hash".
 * @param {AsyncIterable<Uint8Array>} parts
 */
export async function* lineSums(parts) {
  let [hash, held] = [new Sha256(), false]; // held: a CR that may end the line
  for await (const { piece, end } of linePieces(parts)) {
    if (piece.length > 0) {
      if (held) hash.update(Uint8Array.of(CR));
      held = piece[piece.length - 1] === CR;
      hash.update(held ? piece.subarray(0, -1) : piece);
    }
    if (end === "") continue;
    yield `${hash.length}:${toHex(hash.digest())}`;
    [hash, held] = [new Sha256(), false];
  }
}
