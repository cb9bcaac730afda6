// Recognises the well-known formats that the command reads or names, and that a page cannot check. The results are those
// of the packages packed, timestamp and receiptfile.

import { toHex } from "./bytes.js";

const HEAD_BYTES = 512;

/** The first bytes of compressed files, in hex. */
const COMPRESSIONS = {
  gzip: /^1f8b/, xz: /^fd377a585a00/, zstd: /^(28b52ffd|502a4d18)/, lz4: /^04224d18/, zip: /^504b0304/, "7z": /^377abcaf271c/,
  compress: /^1f9d/, lzip: /^4c5a495001/, lzop: /^894c5a4f00/, bzip2: /^425a68..(314159265359|177245385090)/, lzma: /^5d0000/,
};

/** The compressions without a mark, by the extension of their files. */
const UNMARKED = new Map(Object.entries({ br: "brotli", lzma: "lzma", zz: "zlib", deflate: "deflate", snappy: "snappy", sz: "snappy" }));

/**
 * Returns the name of the compression with which a file begins, or "". Its name counts unless it begins with text.
 * @param {Uint8Array} start @param {string} name
 */
export function compressionOf(start, name = "") {
  const hex = toHex(start.subarray(0, 10));
  const isText = start.subarray(0, 10).every((byte) => byte >= 32 && byte < 127 || byte >= 9 && byte <= 13);
  const named = isText ? "" : UNMARKED.get(/\.(\w+)$/.exec(name.toLowerCase())?.[1] ?? "");
  return Object.entries(COMPRESSIONS).find(([, mark]) => mark.test(hex))?.[0] ?? named ?? "";
}

/**
 * Returns in hex what the start of a text in PEM, base64 or hex stands for, up to its first wrong character.
 * @param {Uint8Array} head
 */
function decodedHead(head) {
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[toHex(head.subarray(0, 2))] ?? "utf-8";
  const text = new TextDecoder(encoding).decode(head).replace(/^[ \t\r\n\0]+/, "");
  const block = /^[{[<]/.test(text) ? null : /-----BEGIN (?!CERTIFICATE-----)[^]*?-----([^]*?)(-----END |$)/.exec(text);
  if (!block && /^<?30/.test(text)) return /^([0-9a-f]{2})*/.exec(text.replace(/^<|[ \t\r\n:]/g, "").toLowerCase())?.[0] ?? "";
  const letters = (block?.[1] ?? text).replace(/[ \t\r\n]/g, "").replaceAll("-", "+").replaceAll("_", "/");
  const whole = /^([A-Za-z0-9+/]{4})*/.exec(letters)?.[0] ?? "";
  return toHex(Uint8Array.from(atob(whole), (c) => c.charCodeAt(0)));
}

/**
 * Reports whether a file begins as a token, a reply or a request of RFC 3161, or as a CMS signature, in any encoding.
 * Words can pass for base64, so a text must also have the first field of one of them.
 * @param {Uint8Array} head
 */
function beginsAsTimeStamp(head) {
  if (/^(.{8}00020200)?30([89a-f]...|..(30|06|02))/.test(toHex(head.subarray(0, 11)))) return true; // Windows adds a header
  const sequence = "30(?:[0-7].|80|81..|82.{4}|83.{6}|84.{8})";
  return new RegExp(`^${sequence}(06092a864886f70d010702|(${sequence})?0201)`).test(decodedHead(head));
}

/** @param {Blob} file */
async function headOf(file) {
  return new Uint8Array(await file.slice(0, HEAD_BYTES).arrayBuffer());
}

/**
 * Returns "PDF", "time-stamp" or the name of a compression if a file is in such a format, and otherwise "".
 * @param {Blob} file
 */
export async function foreignFormatOf(file) {
  const head = await headOf(file);
  if (toHex(head.subarray(0, 5)) === "255044462d") return "PDF";
  return compressionOf(head) || (beginsAsTimeStamp(head) ? "time-stamp" : "");
}

/**
 * Reports whether a file is certainly a token or a reply with one, and not a certificate or a signature.
 * @param {Blob} file
 */
export async function isTimeStamp(file) {
  const head = await headOf(file).catch(() => new Uint8Array()); // whoever uses the file says why it cannot be read
  const contentType = "060b2a864886f70d0109100104"; // id-ct-TSTInfo
  return beginsAsTimeStamp(head) && (toHex(head).includes(contentType) || decodedHead(head).includes(contentType));
}
