// Canonical JSON (protocol §1): RFC 8785, restricted to integers 0 … 2^53−1.

import { shorten } from "./bytes.js";

const MAX_DEPTH = 16;

/**
 * Returns the canonical JSON of a value.
 * @param {any} value
 * @param {number} [depth]
 * @returns {string}
 */
export function canonical(value, depth = 0) {
  if (depth > MAX_DEPTH) throw new Error("nested too deep");
  switch (typeof value) {
    case "string":
      return canonicalString(value);
    case "number":
      if (!Number.isSafeInteger(value) || value < 0 || Object.is(value, -0)) {
        throw new Error(`want an integer from 0 to 2^53 - 1, got ${value}`);
      }
      return String(value);
    case "object":
      if (value === null) break;
      if (Array.isArray(value)) return "[" + value.map((v) => canonical(v, depth + 1)).join(",") + "]";
      // Array.prototype.sort orders strings by UTF-16 code units, as RFC 8785 §3.2.3 requires.
      return "{" + Object.keys(value).sort()
        .map((k) => canonicalString(k) + ":" + canonical(value[k], depth + 1))
        .join(",") + "}";
  }
  throw new Error(`want a string, an integer, an object or an array, got ${shorten(value)}`);
}

/** @param {string} text */
function canonicalString(text) {
  // A lone surrogate is no Unicode scalar value. JSON.stringify escapes the rest as RFC 8785
  // §3.2.2.2 requires.
  if (/\p{Surrogate}/u.test(text)) {
    throw new Error("a string has a lone surrogate");
  }
  return JSON.stringify(text);
}

/**
 * Parses any JSON in UTF-8. The caller has to check its form.
 * @param {Uint8Array} bytes
 * @returns {{text: string, value: any}}
 */
export function decode(bytes) {
  let text;
  try {
    text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw new Error("not UTF-8");
  }
  try {
    return { text, value: JSON.parse(text) };
  } catch (error) {
    throw new Error("not JSON: " + /** @type {Error} */ (error).message);
  }
}

/**
 * Parses ordinary JSON. White space, escapes and the order of fields do not matter;
 * everything else is as strict as in parseCanonical.
 * @param {Uint8Array} bytes
 * @returns {any}
 */
export function parseOrdinary(bytes) {
  const { text, value } = decode(bytes);
  let length = 0; // of the text without white space and needless escapes
  for (const [part] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[^"\s]+/g)) {
    if (part[0] === '"') length += canonicalString(JSON.parse(part)).length;
    else if (/[.eE]/.test(part)) throw new Error(`want integers without a point or an exponent, got ${shorten(part)}`);
    else length += part.length;
  }
  // JSON.parse keeps the last of two fields with one name.
  if (length !== canonical(value).length) throw new Error("an object has two fields with the same name");
  return value;
}

/**
 * Parses canonical bytes. To check them, it encodes the value again and compares.
 * @param {Uint8Array} bytes
 * @returns {any}
 */
export function parseCanonical(bytes) {
  const { text, value } = decode(bytes);
  const again = canonical(value);
  if (again !== text) {
    let at = 0;
    while (at < again.length && again[at] === text[at]) at++;
    throw new Error(`not canonical: at character ${at} want ${shorten(again.slice(at, at + 20))}, `
      + `got ${shorten(text.slice(at, at + 20))}`);
  }
  return value;
}
