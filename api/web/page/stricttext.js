// Logs and files of patterns, in which no character may be replaced. The results are those of package internal/stricttext.

import { concat, toHex, utf8 } from "./bytes.js";
import { encodingOf, fileParts, UnfitText } from "./input.js";

const MAX_MARKS = 4; // protocol §9.1 and §9.8

/**
 * Yields the UTF-16 of a file in parts of UTF-8. It throws after the last character that it can decode.
 * @param {AsyncIterable<Uint8Array>} parts @param {number} at where they begin @param {string} encoding
 */
async function* strictlyDecodedParts(parts, at, encoding) {
  const decoder = new TextDecoder(encoding, { ignoreBOM: true });
  let rest = new Uint8Array();
  for await (const more of parts) {
    const part = new DataView(concat(rest, more).buffer);
    // The first six bits of a unit are 0x36 and 0x37 in the two halves of a surrogate pair.
    const bits = (/** @type {number} */ i) => i + 2 > part.byteLength ? -1 : part.getUint16(i, encoding === "utf-16le") >> 10;
    let size = 0;
    for (; ; size += bits(size) === 0x36 ? 4 : 2) {
      if (bits(size) < 0 || bits(size) === 0x37 || bits(size) === 0x36 && bits(size + 2) !== 0x37) break;
    }
    yield utf8(decoder.decode(new Uint8Array(part.buffer, 0, size)));
    rest = new Uint8Array(part.buffer, size);
    at += size;
    if (rest.length >= 4) break; // no character is longer
  }
  if (rest.length > 0) {
    throw new UnfitText(`the text is UTF-16, but cut off or mixed with another encoding near byte ${at}: save it as UTF-8`);
  }
}

/**
 * Yields the text of a file in parts of UTF-8, without up to four byte order marks at its start. It decodes UTF-16 that
 * begins with a mark, and throws an UnfitText where that is damaged. All other bytes pass unchanged.
 * @param {Blob} file
 * @param {(from: number) => AsyncIterable<Uint8Array>} [read] yields all bytes, if file is only their start
 */
export async function* strictTextParts(file, read = (from) => fileParts(file, from)) {
  const { encoding, markBytes } = await encodingOf(file);
  const start = toHex(new Uint8Array(await file.slice(0, MAX_MARKS * markBytes).arrayBuffer()));
  if (start.startsWith("fffe0000")) throw new UnfitText("the text is UTF-32: save it as UTF-8");
  const mark = start.slice(0, 2 * markBytes);
  let from = 0;
  while (2 * from < start.length && start.startsWith(mark, 2 * from)) from += markBytes;
  yield* encoding === "utf-8" ? read(from) : strictlyDecodedParts(read(from), from, encoding);
}
