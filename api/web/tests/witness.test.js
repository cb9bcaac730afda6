// The pages pass the vectors of witnesses of package record, with a tlog-proof that is given or carried.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { utf8 } from "../page/bytes.js";
import { checkFile, concludeChecked, copyOfChecked } from "../page/check.js";
import { parseGenesis } from "../page/finality.js";
import { utc } from "../page/format.js";
import { readPolicy } from "../page/policy.js";
import { encodePart } from "../page/prooffile.js";

const file = JSON.parse(readFileSync(new URL("../../../chain/record/testdata/witnesses.json", import.meta.url), "utf8"));
const genesis = await parseGenesis(utf8(JSON.stringify(file.genesis)));
const [right] = file.vectors;

/** @param {{receipt: string, tlog_proof?: string}} v @param {...string} more */
const proofOf = (v, ...more) => new Blob(["<html>", encodePart("RECEIPT", utf8(v.receipt)),
  v.tlog_proof ? encodePart("TLOG PROOF", utf8(v.tlog_proof)) : "", ...more]);

/** @param {Blob} receipt @param {object} trust */
const judge = async (receipt, trust) => concludeChecked(await checkFile(receipt, {}, { genesis, recoveries: [], ...trust }, null), {});

test("the vectors of witnesses get their verdicts", async () => {
  assert.ok(file.vectors.length > 20);
  for (const v of file.vectors) {
    const policy = await readPolicy(new Blob([v.policy]));
    const given = { genesis: null, policy, tlogProof: v.tlog_proof ? new Blob([v.tlog_proof]) : null };
    for (const [want, found] of [[v.alone, await judge(new Blob([v.receipt]), given)], [v.genesis, await judge(proofOf(v), { policy })]]) {
      assert.deepEqual([found.result, found.code], [want.result, want.code], `${v.name}: ${found.basis}`);
      if (want.result !== "VALID") continue;
      assert.equal(found.by, want.date ? utc(Date.parse(want.date)) : `block ${JSON.parse(v.receipt).tip.height}`, v.name);
      const { by, witnesses = [], ...log } = v.witnessed;
      assert.deepEqual(found.witnessed, { ...log, witnesses, by: by ? Date.parse(by) : 0 }, v.name);
      assert.equal(found.summary.includes(`witnessed by ${witnesses.join(" and ")} by `), Boolean(by), v.name);
    }
  }
});

test("a bad policy is refused with its line, and proves nothing", async () => {
  assert.ok(file.bad_policies.length > 10);
  for (const { name, policy, line } of file.bad_policies) {
    const error = await readPolicy(new Blob([policy])).catch((why) => why);
    assert.match(String(error.message), line ? new RegExp(`^line ${line}: `) : /^there is no /, name);
  }
  assert.equal((await judge(proofOf(right), { policy: new Error("line 1") })).code, "bad_checkpoint");
  await assert.rejects(readPolicy(new Blob([right.policy, " ".repeat(1 << 18)])), /too large/);
});

test("a policy inside a proof is never used", async () => {
  const forged = file.vectors.find((/** @type {any} */ v) => v.name === "forged: a second history, with its own checkpoint");
  const lax = forged.policy.replace(/quorum .*/, "quorum none");
  assert.equal((await judge(proofOf(forged), { policy: await readPolicy(new Blob([lax])) })).code, "valid");
  const proof = proofOf(forged, encodePart("POLICY", utf8(lax)), lax);
  assert.equal((await judge(proof, { policy: await readPolicy(new Blob([forged.policy])) })).code, "not_witnessed");
  assert.equal((await judge(proof, { genesis: null })).code, "no_trust");
  assert.equal((await judge(proof, {})).witnessed, undefined);
});

test("the copy of a proof keeps its tlog-proof", async () => {
  const copy = copyOfChecked(await checkFile(proofOf(right), {}, { genesis, recoveries: [] }, null));
  assert.equal((await judge(copy, { policy: await readPolicy(new Blob([right.policy])) })).code, "valid");
});

test("a cosignature in ML-DSA does not count, and the page names the command", async () => {
  const key = Buffer.concat([Buffer.of(6), Buffer.alloc(1312, 7)]);
  const id = createHash("sha256").update("pq.example.org\n").update(key).digest().subarray(0, 4);
  const witness = `witness pq pq.example.org+${id.toString("hex")}+${key.toString("base64")}\n`;
  const line = `— pq.example.org ${Buffer.concat([id, Buffer.alloc(2428, 1)]).toString("base64")}\n`;
  const proof = proofOf({ ...right, tlog_proof: right.tlog_proof + line });
  const needed = await judge(proof, { policy: await readPolicy(new Blob([witness, right.policy.replace(/quorum .*/, "quorum pq")])) });
  assert.equal(needed.code, "not_witnessed");
  assert.match(needed.basis, /ML-DSA, with which pq signed. Run lp2pnode verify/);
  assert.equal((await judge(proof, { policy: await readPolicy(new Blob([witness, right.policy])) })).code, "valid");
});
