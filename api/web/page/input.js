// Files and values as people save, paste and type them. The results are those of package chain/input.

import { concat, utf8 } from "./bytes.js";

const INVISIBLE = "\\p{White_Space}\\ufeff\\u00ad\\u200b\\u200e\\u200f\\u202a\\u202c\\u2060";
const BLANK = new RegExp(`[${INVISIBLE}]`, "gu");
const NOT_BLANK = new RegExp(`[^${INVISIBLE}](?:.*[^${INVISIBLE}])?`, "su");
const MAX_MARKS = 4; // a program that does not know the byte order mark keeps it, and adds its own
const CHUNK_BYTES = 1 << 20;

/**
 * Removes white space and invisible characters around a value.
 * @param {string} text
 */
export function trimValue(text) {
  return NOT_BLANK.exec(text)?.[0] ?? "";
}

/**
 * Removes all white space and invisible characters, which joins a wrapped value.
 * @param {string} text
 */
export function joinValue(text) {
  return text.replace(BLANK, "");
}

/**
 * Reads 64 hex digits of any case, with or without 0x. They may be wrapped. Returns "" for any other text.
 * @param {string} text
 */
export function readHash(text) {
  return /^(?:0x)?([0-9a-f]{64})$/.exec(joinValue(text).toLowerCase())?.[1] ?? "";
}

/**
 * Reads one hash, or several with commas or white space between them. Returns null if an entry is no hash.
 * @param {string} text
 */
export function readHashes(text) {
  const entries = readHash(text) ? [text] : text.replace(BLANK, ",").split(",").filter((entry) => entry !== "");
  const all = entries.map(readHash);
  return all.includes("") ? null : all;
}

/**
 * Returns the encoding of a file and the bytes of its marks, from its start.
 * @param {Blob} file
 */
async function encodingOf(file) {
  const start = String.fromCharCode(...new Uint8Array(await file.slice(0, 3 * MAX_MARKS).arrayBuffer()));
  if (/^(\xff\xfe\0\0|\0\0\xfe\xff)/.test(start)) throw new Error("the text is UTF-32: save it as UTF-8");
  const [encoding, mark] = /^(\xff\xfe|([\x01-\x7f]\0){2})/.test(start) ? ["utf-16le", "\xff\xfe"]
    : /^(\xfe\xff|(\0[\x01-\x7f]){2})/.test(start) ? ["utf-16be", "\xfe\xff"] : ["utf-8", "\xef\xbb\xbf"];
  let marks = 0;
  while (marks < MAX_MARKS * mark.length && start.startsWith(mark, marks)) marks += mark.length;
  return { encoding, marks };
}

/**
 * Yields the text of a file in parts of UTF-8, without byte order marks at its start. It decodes UTF-16 that
 * begins with a mark or with two characters of ASCII. All other bytes pass unchanged, line ends too.
 * If the text has more than limit bytes, it throws. It does not read a file whose size shows that.
 * @param {Blob} file @param {number} [limit]
 */
export async function* textParts(file, limit = Infinity) {
  const { encoding, marks } = await encodingOf(file);
  const decoder = encoding === "utf-8" ? null : new TextDecoder(encoding, { fatal: true, ignoreBOM: true });
  const tooLarge = new Error(`too large: want at most ${limit} bytes`);
  if (file.size - marks > (decoder ? 2 : 1) * limit) throw tooLarge;
  for (let at = marks, size = 0; at < file.size; at += CHUNK_BYTES) {
    let part = new Uint8Array(await file.slice(at, at + CHUNK_BYTES).arrayBuffer());
    try {
      if (decoder) part = utf8(decoder.decode(part, { stream: at + CHUNK_BYTES < file.size }));
    } catch {
      throw new Error("the text is UTF-16, but cut off or mixed with another encoding: save it as UTF-8");
    }
    size += part.length;
    if (size > limit) throw tooLarge;
    yield part;
  }
}

/**
 * Returns the whole text of a file, as textParts reads it.
 * @param {Blob} file @param {number} limit
 */
export async function readText(file, limit) {
  const parts = [];
  for await (const part of textParts(file, limit)) parts.push(part);
  return concat(...parts);
}
