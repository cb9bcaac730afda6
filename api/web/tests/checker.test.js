// The checker against the vectors of the protocol, which share no code with it.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { webcrypto } from "node:crypto";

import { addressOf, keyOf } from "../page/address.js";
import { fromHex, toHex, utf8 } from "../page/bytes.js";
import { canonical, parseCanonical, parseOrdinary } from "../page/canonical.js";
import { publicKeyOf, signMessage, verifySignature, verifySignatureFast } from "../page/ed25519.js";
import { checkFinality, parseGenesis, wantProof } from "../page/finality.js";
import { checkProof, merkleRoot, rootOfProof } from "../page/merkle.js";
import { hashOf, parseBlock, parseTransaction, sealOf, signedBytes, targetOf, transactionID } from "../page/protocol.js";
import { checkReceipt } from "../page/receipt.js";
import { Sha256, portableSha256, sha256 } from "../page/sha256.js";
import { sha512 } from "../page/sha512.js";
import { conclude } from "../page/verdict.js";

/** @param {string} name */
const readVectors = (name) => JSON.parse(readFileSync(new URL("../../../chain/testdata/" + name, import.meta.url), "utf8"));
/** @type {any} */
const vectors = readVectors("vectors.json");
/** @type {any} */
const finality = readVectors("finality.json");
const genesis = vectors.genesis.hash;

test("keys have the right addresses", () => {
  for (const k of vectors.keys) {
    assert.equal(addressOf(fromHex(k.public, 32)), k.address);
    assert.equal(toHex(keyOf(k.address)), k.public);
  }
});

test("the genesis hash is that of the parameters", async () => {
  assert.equal(canonical(vectors.genesis.parameters), vectors.genesis.canonical);
  const block = await parseBlock(utf8(vectors.blocks[0].canonical));
  assert.equal(block.hash, genesis);
  assert.equal(block.prev_hash, toHex(await sha256(utf8(vectors.genesis.canonical))));
});

test("transactions have the right bytes, id and signature", async () => {
  for (const want of [...vectors.transactions, vectors.small_order]) {
    const tx = parseTransaction(utf8(want.canonical), genesis);
    assert.equal(canonical(tx), want.canonical);
    assert.equal(new TextDecoder().decode(signedBytes(tx, genesis)), want.signed_bytes);
    if (want.id) assert.equal(await transactionID(tx), want.id);
  }
});

test("invalid transactions are refused with the reason", () => {
  for (const not of vectors.not_transactions) {
    const why = /** @type {{what: string, bytes: string, why: string}} */ (not);
    assert.throws(() => parseTransaction(utf8(why.bytes), genesis), why.why === "signature" ? /signature is invalid/ : /^(?!.*signature is invalid)/s, why.what);
  }
});

test("Merkle roots and proofs", async () => {
  for (const tree of vectors.merkle) {
    const entries = tree.entries.map(utf8);
    const root = await merkleRoot(entries);
    assert.equal(toHex(root), tree.root);
    for (const [i, texts] of tree.proofs.entries()) {
      const proof = texts.map((/** @type {string} */ t) => fromHex(t, 32));
      await checkProof(entries[i], i, entries.length, proof, root);
      await assert.rejects(rootOfProof(entries[i], i, entries.length, [...proof, root]), /want a proof of/);
      if (proof.length > 0) await assert.rejects(rootOfProof(entries[i], i, entries.length, proof.slice(1)), /want a proof of/);
      for (let other = 0; other < entries.length; other++) {
        if (other !== i) await assert.rejects(checkProof(entries[i], other, entries.length, proof, root));
      }
    }
  }
});

test("blocks have the right seal, hash and target", async () => {
  for (const want of vectors.blocks) {
    const block = await parseBlock(utf8(want.canonical));
    assert.equal(canonical(block), want.canonical);
    assert.equal(toHex(await sealOf(block)), want.seal);
    assert.equal(toHex(await hashOf(block)), want.hash);
    assert.equal(targetOf(block.difficulty).toString(16).padStart(64, "0"), want.target);
  }
});

test("the work of the chain is the sum of its difficulties", () => {
  const sum = vectors.blocks.reduce((/** @type {bigint} */ n, /** @type {any} */ b) => n + BigInt(JSON.parse(b.canonical).difficulty), 0n);
  assert.equal(sum, BigInt(vectors.total_work));
});

/** protocol §6. @param {any} run @param {number} height */
function difficultyOf(run, height) {
  const { initial_difficulty: initial, block_interval_ms: T, retarget_window: window, timestamps: ts, difficulties: ds } = run;
  const parent = height - 1;
  if (window === 0 || parent === 0) return BigInt(initial);
  const N = Math.min(window, parent);
  let L = 0n;
  let sum = 0n;
  for (let i = 1; i <= N; i++) {
    const h = parent - N + i;
    const s = h === 1 ? T : Math.min(ts[h] - ts[h - 1], 12 * T);
    L += BigInt(i) * BigInt(s);
    sum += BigInt(ds[h]);
  }
  const least = BigInt(N) * BigInt(N) * BigInt(T) / 20n;
  if (L < least) L = least;
  let base = sum * BigInt(T) * BigInt(N + 1) / (2n * L);
  if (base < 1n) base = 1n;
  if (base > 2n ** 53n - 1n) base = 2n ** 53n - 1n;
  const F = Math.max(15000, 3 * T);
  const k = Math.min(Math.floor((ts[height] - ts[parent]) / (4 * F)), 20);
  const d = base >> BigInt(k);
  return d < 1n ? 1n : d;
}

test("difficulty runs", () => {
  for (const run of vectors.difficulty) {
    for (let h = 1; h < run.timestamps.length; h++) {
      assert.equal(difficultyOf(run, h), BigInt(run.difficulties[h]), `${run.name}, height ${h}`);
    }
  }
});

test("executing the blocks gives the right accounts", () => {
  const { allocations, reward, halving_interval: halving } = vectors.genesis.parameters;
  /** @type {Record<string, {balance: number, nonce: number}>} */
  const accounts = {};
  const at = (/** @type {string} */ a) => (accounts[a] ??= { balance: 0, nonce: 0 });
  for (const [a, units] of Object.entries(allocations)) at(a).balance = /** @type {number} */ (units);
  for (const raw of vectors.blocks.slice(1)) {
    const block = JSON.parse(raw.canonical);
    let fees = 0;
    for (const tx of block.transactions) {
      assert.equal(at(tx.from).nonce, tx.nonce);
      assert.ok(at(tx.from).balance >= tx.amount + tx.fee);
      at(tx.from).balance -= tx.amount + tx.fee;
      at(tx.from).nonce++;
      if (tx.to !== "") at(tx.to).balance += tx.amount;
      fees += tx.fee;
    }
    const shift = halving === 0 ? 0 : Math.floor(block.height / halving);
    at(block.miner).balance += fees + (shift >= 53 ? 0 : Math.floor(reward / 2 ** shift));
  }
  assert.deepEqual(accounts, vectors.accounts_after);
});

test("receipts are valid", async () => {
  for (const receipt of vectors.receipts) {
    const bytes = utf8(canonical(receipt));
    const reversed = Object.fromEntries(Object.entries(receipt).reverse());
    for (const raw of [bytes, Uint8Array.of(...bytes, 10), utf8(JSON.stringify(reversed, null, 2).replaceAll("12D3", "\\u0031\\u0032D3"))]) {
      const verdict = await checkReceipt(raw);
      assert.deepEqual(verdict.steps.filter((s) => s.outcome !== "valid"), []);
      assert.ok(verdict.consistent);
      assert.equal(verdict.id, await transactionID(receipt.transaction));
    }
  }
});

test("only the comparison of its tip proves a receipt", async () => {
  const receipt = vectors.receipts[0];
  const verdict = await checkReceipt(utf8(canonical(receipt)));
  const [tip, other] = [receipt.tip.hash, "ab".repeat(32)];
  const known = (/** @type {string} */ hash) => hash === "" ? {}
    : { blocks: { place: "a chain", header: { hash: "", final: true }, tip: { hash, final: true } } };
  for (const [trusted, nodeHash, code] of [
    ["", "", "no_trust"], ["", tip, "valid"], ["", other, "other_block"],
    [tip, "", "valid"], [other, "", "other_hash"], [other, tip, "other_hash"], [tip, other, "other_block"],
  ]) {
    const found = conclude(verdict, { trusted, text: receipt.transaction.data }, known(nodeHash));
    assert.equal(found.code, code, `trusted ${trusted}, on the node's chain ${nodeHash}`);
  }
  assert.equal(conclude(await checkReceipt(utf8("{}")), { trusted: tip }, known(tip)).code, "damaged");
});

test("a receipt fails if any byte of its content changes", async () => {
  const bytes = utf8(canonical(vectors.receipts[0]));
  for (let at = 0; at < bytes.length; at++) {
    for (const flip of [1, 0x20]) {
      const changed = bytes.slice();
      changed[at] ^= flip;
      const verdict = await checkReceipt(changed);
      if (verdict.consistent) assert.deepEqual(verdict.receipt, vectors.receipts[0], `byte ${at}`); // \u001f and \u001F are one
    }
  }
});

test("each step fails for its own reason, and the others are skipped", async () => {
  const good = vectors.receipts[0];
  const other = "ab".repeat(32);
  /** @type {[string, (r: any) => void][]} */
  const rows = [
    ["form", (r) => { r.extra = 1; }],
    ["form", (r) => { delete r.tx_count; }],
    ["form", (r) => { r.header.miner = "nobody"; }],
    ["header hash", (r) => { r.header.data += "x"; }],
    ["tip hash", (r) => { r.tip.nonce++; }],
    ["places", (r) => { r.history_size--; }],
    ["places", (r) => { r.tx_index = r.tx_count; }],
    ["transaction path", (r) => { r.transaction.data += "x"; }],
    ["transaction path", (r) => { r.tx_proof[0] = other; }],
    ["transaction path", (r) => { r.tx_proof.push(other); }],
    ["history path", (r) => { r.history_proof[0] = other; }],
    ["history path", (r) => { r.history_proof.pop(); }],
  ];
  for (const [name, change] of rows) {
    const r = structuredClone(good);
    change(r);
    const verdict = await checkReceipt(utf8(canonical(r)));
    const failed = verdict.steps.findIndex((s) => s.outcome === "invalid");
    assert.equal(verdict.steps[failed]?.name, name);
    assert.ok(verdict.steps.slice(failed + 1).every((s) => s.outcome === "skipped"));
  }
});

/** @param {string} chain @returns {Promise<import("../page/finality.js").Genesis>} */
const genesisOf = (chain) => parseGenesis(utf8(JSON.stringify(finality.chains.find((/** @type {any} */ c) => c.name === chain).genesis, null, 2)));

test("the genesis file gives the genesis hash", async () => {
  for (const c of finality.chains) assert.equal((await genesisOf(c.name)).hash, c.genesis_hash, c.name);
});

test("blocks by turns are valid", async () => {
  const { blocks } = finality.chains.find((/** @type {any} */ c) => c.name === "authority");
  for (const want of blocks) assert.equal((await parseBlock(utf8(want.canonical))).hash, want.hash);
  const signature = JSON.parse(blocks[1].canonical).signature;
  await assert.rejects(parseBlock(utf8(blocks[2].canonical.replace(/"signature":"[^"]+"(?=,"timestamp")/, `"signature":"${signature}"`))), /has not signed it/);
});

test("proofs of finality", async () => {
  for (const { chain, proof, start, trusted = [], valid, why } of finality.proofs) {
    if (start) continue; // the page always starts with the genesis file
    const genesis = await genesisOf(chain);
    const check = async () => {
      wantProof(proof);
      await checkFinality(proof, genesis, trusted);
    };
    if (valid) await check();
    else await assert.rejects(check, undefined, why);
  }
});

test("a genesis file proves the receipts of its own chain only", async () => {
  const other = await genesisOf("pow-votes");
  for (const { chain, receipt, trusted = [], valid, why } of finality.receipts) {
    const bytes = utf8(canonical(receipt));
    const genesis = await genesisOf(chain);
    const verdict = await checkReceipt(bytes, genesis, trusted);
    assert.equal(verdict.final, valid, why);
    assert.equal(conclude(verdict).result, valid ? "VALID" : "NOT VALID", why);
    assert.equal((await checkReceipt(bytes, other, trusted)).consistent, false, why);
    if (trusted.length > 0) assert.equal((await checkReceipt(bytes, genesis)).steps.find((s) => s.name === "finality")?.outcome, "invalid");
    if (!valid) continue;
    if (trusted.length > 0) {
      const found = conclude(await checkReceipt(bytes, genesis));
      assert.ok(found.code === "untrusted_recovery" && found.basis.includes(trusted[0]), why);
    }
    assert.equal(conclude(verdict, { trusted: "ab".repeat(32) }).code, "other_hash", why);
    const alone = await checkReceipt(bytes);
    assert.ok(alone.consistent && !alone.final, why);
    assert.equal(conclude(alone).code, "no_trust", why);
  }
  const without = await checkReceipt(utf8(canonical(vectors.receipts[0])), other);
  assert.equal(conclude(without).code, "unsigned", "it is signed for another chain");
});

test("a header without work fails at the step work", async () => {
  const r = structuredClone(vectors.receipts[0]);
  r.header.difficulty = 2 ** 40;
  r.header.hash = toHex(await hashOf(r.header));
  const verdict = await checkReceipt(utf8(canonical(r)));
  assert.equal(verdict.steps.find((s) => s.outcome === "invalid")?.name, "header work");
});

test("SHA-256 and SHA-512 match the platform's", async () => {
  for (const n of [0, 1, 55, 56, 63, 64, 65, 111, 112, 119, 127, 128, 1000, 100_003]) {
    const bytes = Uint8Array.from({ length: n }, (_, i) => (i * 31 + n) & 255);
    const want = toHex(new Uint8Array(await webcrypto.subtle.digest("SHA-256", bytes)));
    assert.equal(toHex(portableSha256(bytes)), want);
    assert.equal(toHex(await sha256(bytes)), want);
    const pieces = new Sha256();
    for (let at = 0; at < n; at += 37) pieces.update(bytes.subarray(at, at + 37));
    assert.equal(toHex(pieces.digest()), want);
    if (n < 2000) assert.equal(toHex(sha512(bytes)), toHex(new Uint8Array(await webcrypto.subtle.digest("SHA-512", bytes))));
  }
});

test("a value has one canonical JSON", () => {
  assert.equal(canonical({ b: [1, "x"], a: "é\u2028\u0000\"\\", "\ue000": 1, "\u{1f600}": 2 }), '{"a":"é\u2028\\u0000\\"\\\\","b":[1,"x"],"\u{1f600}":2,"\ue000":1}');
  for (const bad of [-1, 1.5, 2 ** 53, NaN, -0, null, true, undefined, "\ud800", ["\udc00"], { "\ud800": 1 }]) {
    assert.throws(() => canonical(bad), undefined, String(bad));
  }
  for (const bad of ["", " 1", "1 ", "1.0", "-0", "1e2", "9007199254740993", '{"a":1,"a":1}', '{"b":1,"a":1}', '"\\u0041"', "\ufeff1", "[1,]"]) {
    assert.throws(() => parseCanonical(utf8(bad)), undefined, bad);
  }
  assert.throws(() => parseCanonical(Uint8Array.of(0x22, 0xff, 0x22)), /UTF-8/);
  assert.throws(() => parseCanonical(utf8("[".repeat(50_000) + "]".repeat(50_000))));
});

test("ordinary JSON is checked as strictly as canonical JSON", () => {
  assert.deepEqual(parseOrdinary(utf8(' {"b" : [1, 20],\r\n\t"a":"\\u00e9\\/ . e \\" "} ')), { a: 'é/ . e " ', b: [1, 20] });
  for (const bad of ["", "1.0", "-0", "1e2", "9007199254740993", "null", "true", '{"a":1,"a":1}', '{"a":1,"\\u0061":1000}', '{"a":1,"a":1e9}', '"\\ud800"', "\ufeff1", "[1,]", "\u00a01"]) {
    assert.throws(() => parseOrdinary(utf8(bad)), undefined, bad);
  }
});

test("signatures are those of the platform, and valid until they change", async () => {
  const { generateKeyPairSync, sign } = await import("node:crypto");
  for (let i = 0; i < 3; i++) {
    const pair = generateKeyPairSync("ed25519");
    const key = new Uint8Array(pair.publicKey.export({ type: "spki", format: "der" }).subarray(12));
    const message = utf8("message " + i);
    const signature = new Uint8Array(sign(null, message, pair.privateKey));
    assert.ok(verifySignature(key, message, signature));
    assert.ok(await verifySignatureFast(key, message, signature));
    const seed = new Uint8Array(pair.privateKey.export({ type: "pkcs8", format: "der" }).subarray(16));
    assert.deepEqual(publicKeyOf(seed), key);
    assert.deepEqual(signMessage(seed, message), signature);
    signature[i * 20] ^= 1;
    assert.equal(verifySignature(key, message, signature), false);
    assert.equal(await verifySignatureFast(key, message, signature), false);
  }
  const small = vectors.small_order; // which WebCrypto refuses
  const tx = JSON.parse(small.canonical);
  assert.ok(await verifySignatureFast(keyOf(tx.from), utf8(small.signed_bytes), fromHex(tx.signature, 64)));
});
