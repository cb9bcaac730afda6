// Ed25519 signatures (protocol §5). Verification: RFC 8032 §5.1.7 with the rules of ZIP-215, which are
// the cofactored equation, non-canonical points accepted, and S < L required. WebCrypto has other rules.
// All inputs of the verification are public, so its time may depend on them.

import { concat } from "./bytes.js";
import { sha512 } from "./sha512.js";

const P = 2n ** 255n - 19n;
const L = 2n ** 252n + 27742317777372353535851937790883648493n;
const D = mod(-121665n * invert(121666n));
const ROOT = power(2n, (P - 1n) / 4n); // of −1
const BASE = /** @type {Point} */ (decodePoint(encodeY(mod(4n * invert(5n)))));

/** @typedef {{x: bigint, y: bigint, z: bigint, t: bigint}} Point of extended coordinates */

/** @param {bigint} a */
function mod(a) {
  const r = a % P;
  return r < 0n ? r + P : r;
}

/** @param {bigint} base @param {bigint} exponent */
function power(base, exponent) {
  let result = 1n;
  for (let b = mod(base), e = exponent; e > 0n; e >>= 1n, b = b * b % P) {
    if (e & 1n) result = result * b % P;
  }
  return result;
}

/** @param {bigint} a */
function invert(a) {
  return power(a, P - 2n);
}

/** @param {Uint8Array} bytes least significant first */
function littleEndian(bytes) {
  let n = 0n;
  for (let i = bytes.length - 1; i >= 0; i--) n = (n << 8n) | BigInt(bytes[i]);
  return n;
}

/** @param {bigint} y */
function encodeY(y) {
  const bytes = new Uint8Array(32);
  for (let i = 0; i < 32; i++, y >>= 8n) bytes[i] = Number(y & 255n);
  return bytes;
}

/**
 * Decodes a point, or returns null. ZIP-215 accepts y ≥ P, and x = 0 with the sign set.
 * @param {Uint8Array} bytes
 * @returns {Point | null}
 */
function decodePoint(bytes) {
  const n = littleEndian(bytes);
  const y = mod(n & (2n ** 255n - 1n));
  const u = mod(y * y - 1n);
  const v = mod(D * y * y + 1n);
  let x = mod(u * v ** 3n) * power(u * v ** 7n, (P - 5n) / 8n) % P;
  const vxx = v * x * x % P;
  if (vxx !== u) {
    if (vxx !== mod(-u)) return null;
    x = x * ROOT % P;
  }
  if ((x & 1n) !== n >> 255n) x = mod(-x);
  return { x, y, z: 1n, t: x * y % P };
}

/** @param {Point} a @param {Point} b @returns {Point} */
function add(a, b) {
  const A = (a.y - a.x) * (b.y - b.x);
  const B = (a.y + a.x) * (b.y + b.x);
  const C = 2n * a.t * D % P * b.t;
  const Z = 2n * a.z * b.z;
  const E = mod(B - A);
  const F = mod(Z - C);
  const G = mod(Z + C);
  const H = mod(B + A);
  return { x: E * F % P, y: G * H % P, z: F * G % P, t: E * H % P };
}

/** @param {bigint} n @param {Point} point */
function multiply(n, point) {
  let sum = /** @type {Point} */ ({ x: 0n, y: 1n, z: 1n, t: 0n });
  for (let p = point; n > 0n; n >>= 1n, p = add(p, p)) {
    if (n & 1n) sum = add(sum, p);
  }
  return sum;
}

/**
 * Returns m·p + n·q. The two products share their doublings.
 * @param {bigint} m @param {Point} p @param {bigint} n @param {Point} q
 */
function sumOfProducts(m, p, n, q) {
  const summands = [p, q, add(p, q)];
  let sum = multiply(0n, p);
  for (let bit = 252n; bit >= 0n; bit--) { // m and n are below L
    const which = Number(m >> bit & 1n) + 2 * Number(n >> bit & 1n);
    sum = add(sum, sum);
    if (which > 0) sum = add(sum, summands[which - 1]);
  }
  return sum;
}

/** @param {Point} p */
function encodePoint(p) {
  const z = invert(p.z);
  const [x, y] = [mod(p.x * z), mod(p.y * z)];
  return encodeY(y | (x & 1n) << 255n);
}

/** @param {Uint8Array} seed */
function expand(seed) {
  const hash = sha512(seed);
  hash[0] &= 248;
  hash[31] = hash[31] & 127 | 64;
  return { scalar: littleEndian(hash.slice(0, 32)), prefix: hash.slice(32) };
}

/**
 * Returns the public key of a seed of 32 bytes.
 * @param {Uint8Array} seed
 */
export function publicKeyOf(seed) {
  return encodePoint(multiply(expand(seed).scalar, BASE));
}

/**
 * Reports whether 32 bytes can be a public key, which is a point of order L.
 * @param {Uint8Array} key
 */
export function canBePublicKey(key) {
  const point = decodePoint(key);
  if (point === null || point.x === 0n) return false;
  const product = multiply(L, point);
  return product.x === 0n && product.y === product.z;
}

/**
 * Signs a message (RFC 8032 §5.1.6). The time that it takes depends on the key. So it is only for browsers
 * without Ed25519, and for pages that came by plain http, where browsers do not offer it.
 * @param {Uint8Array} seed @param {Uint8Array} message
 */
export function signMessage(seed, message) {
  const { scalar, prefix } = expand(seed);
  const r = littleEndian(sha512(concat(prefix, message))) % L;
  const R = encodePoint(multiply(r, BASE));
  const k = littleEndian(sha512(concat(R, publicKeyOf(seed), message))) % L;
  return concat(R, encodeY((r + k * scalar) % L));
}

/**
 * Reports whether a signature of 64 bytes over a message is valid.
 * @param {Uint8Array} key @param {Uint8Array} message @param {Uint8Array} signature
 */
export function verifySignature(key, message, signature) {
  const s = littleEndian(signature.slice(32));
  const A = decodePoint(key);
  const R = decodePoint(signature.slice(0, 32));
  if (s >= L || A === null || R === null) return false;
  const k = littleEndian(sha512(concat(signature.slice(0, 32), key, message))) % L;
  // 8·(S·B − k·A − R) = 0
  const minus = (/** @type {Point} */ p) => ({ x: mod(-p.x), y: p.y, z: p.z, t: mod(-p.t) });
  const left = multiply(8n, add(sumOfProducts(s, BASE, k, minus(A)), minus(R)));
  return left.x === 0n && left.y === left.z;
}

/**
 * Returns what verifySignature does. It asks WebCrypto first, which is much faster where a browser has it.
 * The rules of WebCrypto are stricter, so only an invalid signature is checked twice.
 * @param {Uint8Array} key @param {Uint8Array} message @param {Uint8Array} signature
 */
export async function verifySignatureFast(key, message, signature) {
  try {
    const imported = await crypto.subtle.importKey("raw", /** @type {BufferSource} */ (key), "Ed25519", false, ["verify"]);
    if (littleEndian(signature.slice(32)) < L &&
      await crypto.subtle.verify("Ed25519", imported, /** @type {BufferSource} */ (signature), /** @type {BufferSource} */ (message))) {
      return true;
    }
  } catch {
    // This browser does not have Ed25519, or not on this page.
  }
  return verifySignature(key, message, signature);
}
