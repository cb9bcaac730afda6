// QR codes (ISO/IEC 18004) of short texts: byte mode, versions 1 to 5 with error correction L, which need
// only one block.

import { s } from "./dom.js";
import { utf8 } from "./bytes.js";

/** Bytes of data and of error correction of each version. */
const VERSIONS = [[19, 7], [34, 10], [55, 15], [80, 20], [108, 26]];

/** Format of level L with mask 0, where (x + y) mod 2 = 0 inverts a module. */
const FORMAT = 0x77c4;

/** @param {number} a @param {number} b elements of GF(256) with the polynomial x⁸ + x⁴ + x³ + x² + 1 */
function multiply(a, b) {
  let product = 0;
  for (let i = 7; i >= 0; i--) product = (product << 1) ^ ((product >> 7) * 0x11d) ^ (((b >> i) & 1) * a);
  return product;
}

/**
 * Returns the Reed–Solomon remainder of data.
 * @param {number[]} data @param {number} count
 */
function correction(data, count) {
  const generator = new Array(count).fill(0);
  generator[count - 1] = 1;
  for (let i = 0, root = 1; i < count; i++, root = multiply(root, 2)) {
    for (let j = 0; j < count; j++) {
      generator[j] = multiply(generator[j], root) ^ (j + 1 < count ? generator[j + 1] : 0);
    }
  }
  const rest = new Array(count).fill(0);
  for (const byte of data) {
    const factor = byte ^ /** @type {number} */ (rest.shift());
    rest.push(0);
    generator.forEach((g, i) => { rest[i] ^= multiply(g, factor); });
  }
  return rest;
}

/**
 * Returns the modules of a code, row by row, or null if the text has more than 106 bytes.
 * @param {string} text
 * @returns {boolean[][] | null}
 */
export function encode(text) {
  const bytes = [...utf8(text)];
  const version = VERSIONS.findIndex(([size]) => bytes.length + 2 <= size);
  if (version < 0) return null;
  const [size, check] = VERSIONS[version];
  // 4 bits of mode, 8 of length, the text and 4 zeros
  const bits = [4, bytes.length >> 4, bytes.length & 15, ...bytes.flatMap((b) => [b >> 4, b & 15]), 0];
  const data = Array.from({ length: bits.length / 2 }, (_, i) => bits[2 * i] << 4 | bits[2 * i + 1]);
  for (let pad = 0xec; data.length < size; pad ^= 0xec ^ 0x11) data.push(pad);
  const all = [...data, ...correction(data, check)];

  const n = 21 + 4 * version;
  /** @type {(boolean | undefined)[][]} */
  const grid = Array.from({ length: n }, () => new Array(n).fill(undefined));
  const set = (/** @type {number} */ x, /** @type {number} */ y, /** @type {boolean} */ dark) => {
    if (grid[y] && x >= 0 && x < n) grid[y][x] = dark;
  };
  /** @type {(x: number, y: number, radius: number, light: number[]) => void} */
  const square = (x, y, radius, light) => {
    for (let dy = -radius; dy <= radius; dy++) {
      for (let dx = -radius; dx <= radius; dx++) {
        set(x + dx, y + dy, !light.includes(Math.max(Math.abs(dx), Math.abs(dy))));
      }
    }
  };
  for (let i = 0; i < n; i++) {
    set(6, i, i % 2 === 0);
    set(i, 6, i % 2 === 0);
  }
  for (const [x, y] of [[3, 3], [n - 4, 3], [3, n - 4]]) square(x, y, 4, [2, 4]);
  if (version > 0) square(n - 7, n - 7, 2, [1]);
  for (let i = 0; i < 15; i++) {
    const dark = (FORMAT >> i & 1) === 1;
    set(i < 8 ? 8 : i === 8 ? 7 : 14 - i, i < 6 ? i : i < 8 ? i + 1 : 8, dark);
    set(i < 8 ? n - 1 - i : 8, i < 8 ? 8 : n - 15 + i, dark);
  }
  set(8, n - 8, true);

  let i = 0;
  for (let right = n - 1; right > 0; right -= 2) {
    if (right === 6) right = 5; // the column of the timing pattern
    const up = (right + 1 & 2) === 0;
    for (let step = 0; step < n; step++) {
      for (const x of [right, right - 1]) {
        const y = up ? n - 1 - step : step;
        if (grid[y][x] !== undefined) continue;
        const bit = i < all.length * 8 && (all[i >> 3] >> (7 - (i & 7)) & 1) === 1;
        grid[y][x] = bit !== ((x + y) % 2 === 0);
        i++;
      }
    }
  }
  return /** @type {boolean[][]} */ (grid);
}

/**
 * Returns the picture of a code, or null if the text is too long.
 * @param {string} text
 */
export function qrCode(text) {
  const grid = encode(text);
  if (grid === null) return null;
  const d = grid.flatMap((row, y) => row.map((dark, x) => (dark ? `M${x + 4} ${y + 4}h1v1h-1z` : ""))).join("");
  const n = grid.length + 8;
  return s("svg", { class: "qr", viewBox: `0 0 ${n} ${n}`, role: "img", "aria-label": "QR code of " + text },
    s("path", { class: "light", d: `M0 0h${n}v${n}H0z` }),
    s("path", { d }));
}
