// The forms of records, and the parts of the batch checker that the shared vectors do not reach.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { Damage, kindOfReceipt, readItem, sumOf } from "../page/batch.js";
import { compareBatch, compareItem } from "../page/compare.js";
import { withArchivePaths } from "../page/folder.js";
import { recordOf } from "../page/format.js";
import { logLines } from "../page/lines.js";

const read = (/** @type {string} */ name) =>
  JSON.parse(readFileSync(new URL("../../../chain/record/testdata/" + name, import.meta.url), "utf8"));
/** @type {any[]} */
const vectors = read("batches.json").vectors;
const vector = (/** @type {string} */ name) => vectors.find((v) => v.name === name);
/** @type {(file: Blob, content?: any) => Promise<any>} */
const compare = (file, content = null) => compareBatch(file, { content }, { genesis: null, recoveries: [] }, () => {});

test("records with a subject are read as the vectors say", () => {
  for (const { name, data, want } of read("subjects.json")) assert.deepEqual(recordOf(data), want, name);
});

test("lines have the same sums wherever the parts of a log end", async () => {
  const log = Buffer.from("a\r\n\r\r\n\nb\rc\r");
  const want = ["a", "\r", "", "b\rc"].map((line) => `${line.length}:${createHash("sha256").update(line).digest("hex")}`);
  for (let at = 1; at < log.length; at++) {
    const got = [];
    for await (const line of logLines(/** @type {any} */ ([log.subarray(0, at), log.subarray(at)]))) got.push(sumOf(line));
    assert.deepEqual(got, want, `split at ${at}`);
  }
});

test("a long line has its sum without its end, wherever the parts of a log end", async () => {
  const line = Buffer.alloc((1 << 20) + 1, "x\r");
  const log = Buffer.concat([line, Buffer.from("\r\n")]);
  for (const at of [2, line.length - 1, line.length, line.length + 1]) {
    const { value } = await logLines(/** @type {any} */ ([log.subarray(0, at), log.subarray(at)])).next();
    assert.equal(value.sum, `${line.length}:${createHash("sha256").update(line).digest("hex")}`);
  }
});

test("names become NFC unless they have a twin in their folder", () => {
  const [c, d] = ["\u00e9", "e\u0301"];
  const entries = [`${d}/${d}`, `${d}/x`, `a/${c}/1`, `a/${d}/${d}`].map((path) => /** @type {any} */ ({ path }));
  assert.deepEqual(withArchivePaths(entries).map((e) => e.path), [`${c}/${c}`, `${c}/x`, `a/${c}/1`, `a/${d}/${c}`]);
});

test("a file that cannot be read is neither changed, new nor equal", async () => {
  const v = vector("archive: with its directory");
  const locked = { size: 0, arrayBuffer: () => Promise.reject(new Error("denied")), slice: () => locked };
  const paths = ["0-not-on-record", "2024.txt", "2024/report.txt"]; // the last one has another size on record
  const entries = Object.entries({ ...v.directory, [paths[0]]: "" }).map(([path, text]) => ({ path, file: paths.includes(path) ? locked : new Blob([text]) }));
  const c = await compare(new Blob([v.receipt]), { name: "x", entries });
  assert.deepEqual(c.differences, paths.map((path) => ({ change: "unreadable", path })));
});

test("a folder may have its receipt file once, under any name", async () => {
  const v = vector("archive: with its directory");
  const files = { ...v.directory, "a/r": v.receipt.replace("lp2p", "LP2P"), "b/other": v.receipt, "c/r": v.receipt, "d/r": v.receipt };
  const entries = Object.entries(files).map(([path, text]) => ({ path, file: new Blob([text]) }));
  const c = await compare(new Blob([v.receipt]), { name: "x", entries });
  assert.deepEqual(c.differences, ["a/r", "c/r", "d/r"].map((path) => ({ change: "new", path })));
});

test("damage is found in its line, also in UTF-16 and in an indented proof", async () => {
  const lines = vector("archive: alone").receipt.split("\n");
  const wide = Buffer.from("\ufeff" + lines.slice(0, 4).join("\n"), "utf16le");
  await assert.rejects(compare(new Blob([wide.subarray(0, -9)])), { line: 4, message: /ends in the middle of this line/ });
  await assert.rejects(compare(new Blob([lines[0] + "\n", new Uint8Array(17e6)])), { line: 2, message: /more than 16908288 bytes/ });
  const proof = vector("item: indented").receipt.split("\n");
  await assert.rejects(readItem(new Blob([proof.slice(0, 9).join("\n")])), { line: 9 });
  const damaged = proof.map((line, i) => (i === 4 ? line.replace(":", " ") : line));
  await assert.rejects(readItem(new Blob([damaged.join("\n")])), { line: 5 });
});

test("a changed bit before the receipt of an archive or a proof is damage", async () => {
  let seed = 28;
  const random = (/** @type {number} */ n) => (seed = seed * 48271 % 0x7fffffff) % n;
  for (const name of ["archive: alone", "item: alone"]) {
    const text = Buffer.from(vector(name).receipt);
    for (let i = 0; i < 150; i++) {
      const changed = Buffer.from(text);
      changed[random(text.indexOf('{"finality"'))] ^= 1 << random(8);
      const file = new Blob([changed]);
      await assert.rejects(await kindOfReceipt(file) === "item" ? compareItem(file, {}) : compare(file), Damage, `${name}, ${i}`);
    }
  }
});
