// The user's key. The browser creates and stores it, and never sends it to the node. Exported keys work
// with `lp2pnode key import`: base64 of libp2p's protobuf form, 08 01 12 40 ‖ seed ‖ public key.

import { addressOf } from "./address.js";
import { concat, fromBase64, sameBytes, utf8, toHex } from "./bytes.js";
import { canonical } from "./canonical.js";
import { publicKeyOf, signMessage } from "./ed25519.js";
import { joinValue } from "./input.js";
import { signedBytes } from "./protocol.js";

const NAME = "lp2pnode.key";
const UNSAVED = "lp2pnode.key.unsaved"; // the address of a new key whose export is still on offer
const LIBP2P = Uint8Array.of(0x08, 0x01, 0x12, 0x40);
// The start of an Ed25519 seed in PKCS #8 (RFC 8410 §7).
const PKCS8 = Uint8Array.of(0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04,
  0x20);

/** @typedef {{seed: Uint8Array, public: Uint8Array, address: string}} Key */

/** @param {Uint8Array} bytes */
function toBase64(bytes) {
  return btoa(String.fromCharCode(...bytes));
}

/** @param {Uint8Array} seed @returns {Key} */
function keyOfSeed(seed) {
  const publicKey = publicKeyOf(seed);
  return { seed, public: publicKey, address: addressOf(publicKey) };
}

/**
 * Says how to get a key as a line of text.
 * @param {string} name of the key on the command line, or "" for the default key
 */
export function exportAdvice(name) {
  return `Paste the line that “lp2pnode key export ${name && name + " "}--no-passphrase” prints.`;
}

/**
 * Parses an exported key.
 * @param {string} text @param {string} [name] of the expected key on the command line, for the advice in an error
 * @returns {Key}
 */
export function readKey(text, name = "") {
  const joined = joinValue(text);
  if (joined.startsWith("-----BEGINAGE")) {
    throw new Error("This key is encrypted. " + exportAdvice(name));
  }
  let bytes;
  try {
    bytes = fromBase64(joined);
  } catch {
    throw new Error("This is not a key. " + exportAdvice(name));
  }
  if (bytes.length !== 68 || !sameBytes(bytes.slice(0, 4), LIBP2P)) {
    throw new Error("This is not an Ed25519 key in libp2p’s format. " + exportAdvice(name));
  }
  const key = keyOfSeed(bytes.slice(4, 36));
  if (!sameBytes(key.public, bytes.slice(36))) throw new Error("The key is damaged: its public key does not match.");
  return key;
}

/**
 * Reports whether a text has an exported key in it, which has to stay out of storage and requests.
 * @param {string} text
 */
export function containsKey(text) {
  return /CAESQ[A-Za-z0-9+/]{40,86}(?![A-Za-z0-9+/])/.test(joinValue(text)); // LIBP2P, and from most of the seed to the whole key
}

/** @param {Key} key */
export function exportKey(key) {
  return toBase64(concat(LIBP2P, key.seed, key.public));
}

/** Creates and stores a new key, unless the browser has one. Another tab may have been faster. */
export function makeKey() {
  if (!hasKey()) {
    const key = keyOfSeed(crypto.getRandomValues(new Uint8Array(32)));
    localStorage.setItem(UNSAVED, key.address); // first, so that other tabs see it together with the key
    storeKey(key);
  }
  tellWatchers();
}

/**
 * Stores a key. If the browser has another one, it does so only if mayReplace agrees.
 * @param {Key} key @param {() => boolean} mayReplace
 */
export function importKey(key, mayReplace) {
  const hasOther = hasKey() && localStorage.getItem(NAME) !== exportKey(key);
  if (!hasOther || mayReplace()) storeKey(key);
  tellWatchers();
}

/** @param {Key} key */
function storeKey(key) {
  localStorage.setItem(NAME, exportKey(key));
  askToPersist();
}

/** A browser sends the event storage only to the other tabs, so this tab needs an event of its own. */
function tellWatchers() {
  window.dispatchEvent(new Event(NAME));
}

/**
 * Calls changed whenever this tab or another one has created, replaced or deleted the key.
 * @param {() => void} changed @param {AbortSignal} [signal] ends the calls
 */
export function watchKey(changed, signal) {
  let known = localStorage.getItem(NAME);
  const compare = () => {
    const now = localStorage.getItem(NAME);
    if (now === known) return;
    known = now;
    changed();
  };
  // A page that returns from the browser's history has missed the other events.
  for (const kind of [NAME, "storage", "pageshow"]) window.addEventListener(kind, compare, { signal });
}

let askedToPersist = false;

/**
 * Asks the browser not to evict the storage with the key, once for each visit. The browser may refuse, and has no
 * such call over plain http, so the page offers the export in any case.
 */
function askToPersist() {
  if (askedToPersist) return;
  askedToPersist = true;
  globalThis.navigator?.storage?.persist?.().catch(() => {});
}

/**
 * Reports whether this browser has made a key, and the user has neither exported it nor declined to.
 * @param {Key} key
 */
export function isUnsaved(key) {
  return localStorage.getItem(UNSAVED) === key.address;
}

/** Ends the offer to export the new key. */
export function forgetUnsaved() {
  localStorage.removeItem(UNSAVED);
}

export function deleteKey() {
  localStorage.removeItem(NAME);
  forgetUnsaved();
  tellWatchers();
}

/** Reports whether the browser has stored a key, even a damaged one. */
export function hasKey() {
  return localStorage.getItem(NAME) !== null;
}

/**
 * Returns the stored key, or null.
 * @returns {Key | null}
 */
export function storedKey() {
  const text = localStorage.getItem(NAME);
  return text === null ? null : readKey(text);
}

/** Returns the address of the stored key, or "" if there is none or it is damaged. */
export function ownAddress() {
  try {
    return storedKey()?.address ?? "";
  } catch {
    return "";
  }
}

/**
 * Signs a transaction for the chain of a genesis hash and returns its canonical
 * JSON (protocol §5).
 * @param {Key} key
 * @param {{amount: number, data: string, fee: number, nonce: number, to: string}} tx
 * @param {string} genesis
 */
export async function sign(key, tx, genesis) {
  const unsigned = { ...tx, from: key.address, signature: "" };
  return canonical({ ...unsigned, signature: toHex(await signBytes(key, signedBytes(unsigned, genesis))) });
}

/** @param {Key} key @param {Uint8Array} message */
export async function signBytes(key, message) {
  askToPersist(); // the key may be from before the page asked, or the browser may agree by now
  try {
    const imported = await crypto.subtle.importKey("pkcs8", concat(PKCS8, key.seed), "Ed25519", false, ["sign"]);
    return new Uint8Array(await crypto.subtle.sign("Ed25519", imported, /** @type {BufferSource} */ (message)));
  } catch {
    return signMessage(key.seed, message);
  }
}

/**
 * Returns the record of a file, the same as that of `lp2pnode record FILE`.
 * @param {string} name
 * @param {string} sha256
 * @param {number} size
 */
export function fileRecord(name, sha256, size) {
  return canonical({ name: name.normalize(), sha256, size });
}

/** @param {string} data */
export function sizeOf(data) {
  return utf8(data).length;
}
