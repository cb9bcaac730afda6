// Merkle trees and inclusion proofs (RFC 9162 §2.1).

import { concat, sameBytes } from "./bytes.js";
import { sha256 } from "./sha256.js";

/** @param {Uint8Array} entry */
export function leafHash(entry) {
  return sha256(concat(Uint8Array.of(0), entry));
}

/** @param {Uint8Array} left @param {Uint8Array} right */
export function nodeHash(left, right) {
  return sha256(concat(Uint8Array.of(1), left, right));
}

/** @param {Uint8Array[]} entries @returns {Promise<Uint8Array>} */
export async function merkleRoot(entries) {
  if (entries.length === 0) return sha256(new Uint8Array());
  const tree = new TreeBuilder();
  for (const entry of entries) await tree.add(await leafHash(entry));
  return tree.root();
}

/** Computes the root of a stream of leaf hashes. Its memory grows with the height of the tree. */
export class TreeBuilder {
  constructor() {
    this.size = 0;
    /** @type {Uint8Array[]} the roots of the full subtrees, the largest first */
    this.roots = [];
  }

  /** @param {Uint8Array} hash of the next leaf */
  async add(hash) {
    for (let n = this.size++; n % 2 === 1; n = (n - 1) / 2) {
      hash = await nodeHash(/** @type {Uint8Array} */ (this.roots.pop()), hash);
    }
    this.roots.push(hash);
  }

  /** Returns the root. The tree must have a leaf. */
  async root() {
    let hash = this.roots[this.roots.length - 1];
    for (const left of this.roots.slice(0, -1).reverse()) hash = await nodeHash(left, hash);
    return hash;
  }
}

/**
 * Returns the number of hashes in an inclusion proof.
 * @param {number} index @param {number} size
 */
export function proofLength(index, size) {
  let n = 0;
  for (let i = BigInt(index), last = BigInt(size) - 1n; last > 0n; i >>= 1n, last >>= 1n) {
    if (i % 2n === 1n || i < last) n++; // a node that is the last of its level and even has no sibling
  }
  return n;
}

/**
 * Computes the root of a proof (RFC 9162 §2.1.3.2), and returns it with each step.
 * @param {Uint8Array} entry
 * @param {number} index
 * @param {number} size
 * @param {Uint8Array[]} proof
 */
export async function rootOfProof(entry, index, size, proof) {
  if (index >= size) throw new Error(`want an index below ${size}, got ${index}`);
  const want = proofLength(index, size);
  if (proof.length !== want) {
    throw new Error(`want a proof of ${want} hashes for number ${index} of ${size}, got ${proof.length}`);
  }
  let at = BigInt(index);
  let last = BigInt(size) - 1n;
  let hash = await leafHash(entry);
  /** @type {{side: "left" | "right", hash: Uint8Array}[]} */
  const steps = [];
  for (const sibling of proof) {
    while (at % 2n === 0n && at === last) { // the last node of an odd level moves up unchanged
      at >>= 1n;
      last >>= 1n;
    }
    const left = at % 2n === 1n;
    hash = left ? await nodeHash(sibling, hash) : await nodeHash(hash, sibling);
    steps.push({ side: left ? "left" : "right", hash });
    at >>= 1n;
    last >>= 1n;
  }
  return { root: hash, steps };
}

/**
 * @param {Uint8Array} entry @param {number} index @param {number} size
 * @param {Uint8Array[]} proof @param {Uint8Array} root
 */
export async function checkProof(entry, index, size, proof, root) {
  const found = await rootOfProof(entry, index, size, proof);
  if (!sameBytes(found.root, root)) throw new Error("the path gives another root");
  return found.steps;
}
