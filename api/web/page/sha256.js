// SHA-256 (FIPS 180-4). WebCrypto is not available on pages loaded by http from another machine, and it
// cannot hash a file in parts.

const K = new Int32Array(64);
const START = new Uint32Array(8);

// The first 32 bits of the fractional parts of the roots of the first primes.
for (let n = 2, found = 0; found < 64; n++) {
  let prime = true;
  for (let d = 2; d * d <= n; d++) if (n % d === 0) prime = false;
  if (!prime) continue;
  if (found < 8) START[found] = fractionOfRoot(n, 2n);
  K[found++] = fractionOfRoot(n, 3n);
}

/** @param {number} n @param {bigint} degree */
function fractionOfRoot(n, degree) {
  const want = BigInt(n) << (32n * degree); // root(want) = root(n)·2^32
  let low = 0n;
  let high = 1n << 40n;
  while (high - low > 1n) {
    const mid = (low + high) >> 1n;
    if (mid ** degree <= want) low = mid;
    else high = mid;
  }
  return Number(low & 0xffffffffn);
}

/** Hashes data in parts. */
export class Sha256 {
  constructor() {
    this.state = START.slice();
    this.block = new Uint8Array(64);
    this.filled = 0;
    this.length = 0;
    this.w = new Int32Array(64);
  }

  /** @param {Uint8Array} bytes */
  update(bytes) {
    this.length += bytes.length;
    let at = 0;
    while (at < bytes.length) {
      for (; this.filled === 0 && at + 64 <= bytes.length; at += 64) this.compress(bytes, at); // without a copy
      const n = Math.min(64 - this.filled, bytes.length - at);
      this.block.set(bytes.subarray(at, at + n), this.filled);
      this.filled += n;
      at += n;
      if (this.filled === 64) {
        this.compress(this.block);
        this.filled = 0;
      }
    }
    return this;
  }

  /** @param {Uint8Array} bytes @param {number} [at] where the block begins */
  compress(bytes, at = 0) {
    const { w, state } = this;
    for (let i = 0; i < 16; i++, at += 4) {
      w[i] = (bytes[at] << 24) | (bytes[at + 1] << 16) | (bytes[at + 2] << 8) | bytes[at + 3];
    }
    for (let i = 16; i < 64; i++) {
      const x = w[i - 15];
      const y = w[i - 2];
      const s0 = ((x >>> 7) | (x << 25)) ^ ((x >>> 18) | (x << 14)) ^ (x >>> 3);
      const s1 = ((y >>> 17) | (y << 15)) ^ ((y >>> 19) | (y << 13)) ^ (y >>> 10);
      w[i] = w[i - 16] + s0 + w[i - 7] + s1;
    }
    // Destructuring and forEach would take three times as long.
    let a = state[0] | 0, b = state[1] | 0, c = state[2] | 0, d = state[3] | 0;
    let e = state[4] | 0, f = state[5] | 0, g = state[6] | 0, h = state[7] | 0;
    for (let i = 0; i < 64; i++) {
      const s1 = ((e >>> 6) | (e << 26)) ^ ((e >>> 11) | (e << 21)) ^ ((e >>> 25) | (e << 7));
      const t1 = (h + s1 + ((e & f) ^ (~e & g)) + K[i] + w[i]) | 0;
      const s0 = ((a >>> 2) | (a << 30)) ^ ((a >>> 13) | (a << 19)) ^ ((a >>> 22) | (a << 10));
      const t2 = (s0 + ((a & b) ^ (a & c) ^ (b & c))) | 0;
      h = g;
      g = f;
      f = e;
      e = (d + t1) | 0;
      d = c;
      c = b;
      b = a;
      a = (t1 + t2) | 0;
    }
    state[0] += a;
    state[1] += b;
    state[2] += c;
    state[3] += d;
    state[4] += e;
    state[5] += f;
    state[6] += g;
    state[7] += h;
  }

  /** Returns the 32 bytes of the hash. Do not call update afterwards. */
  digest() {
    const bits = BigInt(this.length) * 8n;
    const end = new Uint8Array(this.filled < 56 ? 64 - this.filled : 128 - this.filled);
    end[0] = 0x80;
    new DataView(end.buffer).setBigUint64(end.length - 8, bits);
    this.update(end);
    const out = new Uint8Array(32);
    const view = new DataView(out.buffer);
    this.state.forEach((x, i) => view.setUint32(4 * i, x));
    return out;
  }
}

/** @param {Uint8Array} bytes */
export function portableSha256(bytes) {
  return new Sha256().update(bytes).digest();
}

/** Reports whether the browser offers WebCrypto to this page. */
export function hasWebCrypto() {
  return globalThis.crypto !== undefined && globalThis.crypto.subtle !== undefined;
}

/**
 * Hashes bytes. A call of WebCrypto takes longer than to hash a transaction.
 * @param {Uint8Array} bytes @returns {Promise<Uint8Array>}
 */
export async function sha256(bytes) {
  if (bytes.length < 4096 || !hasWebCrypto()) return portableSha256(bytes);
  return new Uint8Array(await crypto.subtle.digest("SHA-256", /** @type {BufferSource} */ (bytes)));
}

/**
 * Hashes a file of any size without loading all of it.
 * @param {Blob} blob
 * @param {(done: number) => void} [progress] gets the number of bytes read
 */
export async function sha256OfBlob(blob, progress) {
  const whole = (/** @type {Uint8Array} */ bytes, /** @type {Blob} */ part) => {
    if (bytes.length !== part.size) throw new Error("it changed while the page read it. Choose it again.");
    return bytes;
  };
  if (blob.size <= 16 << 20) return sha256(whole(new Uint8Array(await blob.arrayBuffer()), blob));
  const hash = new Sha256();
  let buffer = new ArrayBuffer(PART_BYTES + 1); // a reader needs room to report the end
  for (let at = 0; at < blob.size; at += PART_BYTES) {
    const part = blob.slice(at, at + PART_BYTES);
    const bytes = whole(await readInto(buffer, part), part);
    if (bytes.buffer.byteLength > PART_BYTES) buffer = /** @type {ArrayBuffer} */ (bytes.buffer);
    hash.update(bytes);
    if (progress) progress(at + part.size);
  }
  return hash.digest();
}

const PART_BYTES = 4 << 20;

/**
 * Reads a part of a file. If the browser can, the result takes over the memory of buffer. New memory
 * for each part would add up to hundreds of MB before the browser frees it.
 * @param {ArrayBuffer} buffer larger than part @param {Blob} part @returns {Promise<Uint8Array>}
 */
async function readInto(buffer, part) {
  /** @type {{read: (view: Uint8Array) => Promise<{value?: Uint8Array, done: boolean}>}} */
  let reader;
  try {
    reader = /** @type {any} */ (part.stream()).getReader({ mode: "byob" }); // TypeScript 4 lacks this form
  } catch {
    return new Uint8Array(await part.arrayBuffer());
  }
  for (let size = 0; ;) {
    const { value, done } = await reader.read(new Uint8Array(buffer, size));
    if (!value) return new Uint8Array();
    [buffer, size] = [/** @type {ArrayBuffer} */ (value.buffer), size + value.length];
    if (done) return new Uint8Array(buffer, 0, size);
  }
}
