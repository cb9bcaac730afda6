// What makes the JavaScript package safe to call. A test of the command compares the verdicts on the shared vectors.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { gzipSync } from "node:zlib";

import { verify } from "lp2pnode";

const read = (/** @type {string} */ name) =>
  JSON.parse(readFileSync(new URL("../../../chain/record/testdata/" + name, import.meta.url), "utf8"));
const [chain, batches] = [read("verdicts.json")[0], read("batches.json")];
/** @type {(from: any, name: string) => Buffer} */
const receiptOf = (from, name) => Buffer.from(from.vectors.find((/** @type {any} */ v) => v.name === name).receipt);
const genesis = Buffer.from(JSON.stringify(chain.genesis));
const receipt = receiptOf(chain, "right: with its file");
const file = Buffer.from("annual report\n");

test("only a valid verdict resolves, and only that names the transaction", async () => {
  const valid = await verify(receipt, { genesis, file });
  assert.deepEqual(Object.keys(valid), ["result", "code", "findings", "summary", "date", "transaction", "from", "data"]);
  const failures = { "NOT VALID": { genesis, file: Buffer.from("forged") }, "NOT PROVED YET": { genesis, trust: "ab".repeat(32) } };
  for (const [result, options] of Object.entries(failures)) {
    await assert.rejects(verify(receipt, options), (/** @type {any} */ error) => {
      assert.deepEqual(Object.keys(error.verdict), ["result", "code", "findings", "summary"]);
      assert.equal(error.verdict.result, result);
      return error instanceof Error && error.message.startsWith(result + ": ");
    });
  }
});

test("a mistake in the options is a TypeError that names the option", async () => {
  const mistakes = [
    { form: "east" }, { current: true }, { policy: "quorum none" }, { exclude: "*.tmp" }, { toString: "x" },
    { from: undefined }, { from: null }, { from: "" }, { from: " " }, { from: "12D3KooWK98A" }, { text: "" }, { text: 7 }, { name: "" },
    { subject: " " }, { subject: "a\nb" }, { subject: "a".repeat(257) }, { trust: "abc" }, { trust: "" }, { accept: "erased" }, { accept: ["differs"] }, { complete: "yes" }, { complete: undefined },
    { file: "report.txt" }, { file: undefined }, { file, text: "both" }, { genesis: chain.genesis }, { genesis: receipt }, { genesis: new Blob([]) },
    { recoveries: "ab".repeat(32) }, { recoveries: ["none"] }, { recoveries: Array(1) }, { predecessors: genesis }, { predecessors: [file] },
  ];
  for (const mistake of mistakes) {
    const message = new RegExp(Object.keys(mistake)[0]);
    await assert.rejects(verify(receipt, { genesis, ...mistake }), { name: "TypeError", message }, JSON.stringify(mistake));
  }
  await assert.rejects(verify(receipt, Object.assign(Object.create({ form: "east" }), { genesis })), /unknown option form/);
  for (const options of [undefined, null, "genesis", {}, { file }, { predecessors: [] }, genesis, new Map([["genesis", genesis]])]) {
    await assert.rejects(verify(receipt, options), TypeError);
  }
  for (const wrong of [undefined, "receipt.json", receipt.toString(), JSON.parse(receipt.toString())]) {
    await assert.rejects(verify(wrong, { genesis }), { name: "TypeError", message: /^receipt: / });
  }
});

test("bytes of every kind are read, and may be reused at once", async () => {
  const foreign = runInNewContext("Uint8Array.from(bytes)", { bytes: receipt });
  for (const bytes of [new Blob([receipt]), Uint8Array.from(receipt).buffer, foreign, foreign.buffer]) {
    assert.equal((await verify(bytes, { genesis, file })).code, "valid");
  }
  const [reused, reusedFile] = [Buffer.from(receipt), Buffer.from(file)];
  const pending = verify(reused, { genesis, file: reusedFile });
  reused.fill(0);
  reusedFile.fill(0);
  assert.equal((await pending).code, "valid");
});

test("only a file that has a name can have another one", async () => {
  const archive = { receipt: receiptOf(batches, "archive: alone"), genesis: Buffer.from(JSON.stringify(batches.genesis)) };
  for (const given of [{ receipt, genesis }, archive]) {
    const check = (/** @type {any} */ content) => verify(given.receipt, { genesis: given.genesis, file: content });
    const nameless = await check(file);
    assert.equal(nameless.code, "valid");
    assert.match(nameless.summary, /^the file/);
    assert.equal((await check(Object.assign(new Blob([file]), { name: "copy.txt" }))).code, "other_name");
  }
});

test("a log that cannot be unpacked gives an error without a verdict", async () => {
  const options = { genesis: Buffer.from(JSON.stringify(batches.genesis)), file: gzipSync("start\n").subarray(0, 14) };
  await assert.rejects(verify(receiptOf(batches, "log: alone"), options), (/** @type {any} */ error) =>
    /^cannot read the file: ./.test(error.message) && !("verdict" in error));
});

test("a file that has more bytes than its size gives an error without a verdict", async () => {
  const longer = (/** @type {Buffer} */ start) => Object.assign(new Blob([start]), { stream: () => new Blob([start, "appendix"]).stream() });
  const wrong = { receipt: longer(receipt), genesis: longer(genesis), file: longer(file), predecessors: [longer(genesis)] };
  for (const [name, value] of Object.entries(wrong)) {
    const { receipt: given, ...options } = { receipt, genesis, file, [name]: value };
    await assert.rejects(verify(given, options), { name: "RangeError", message: new RegExp(`^${name}: `) });
  }
});
