// The notice of a verdict that rests on a recovery which the user has not named.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { checkFile, concludeChecked } from "../page/check.js";
import { parsePredecessors } from "../page/finality.js";
import { copyOf } from "../page/folder.js";
import { nodeChain } from "../page/nodefacts.js";

const all = JSON.parse(readFileSync(new URL("../../../chain/record/testdata/predecessors.json", import.meta.url), "utf8"));
const [genesis] = await parsePredecessors([all.genesis]);
const [{ receipt, file }] = all.vectors;
const { header, tip } = JSON.parse(receipt);
const [FIRST, SECOND] = ["1".repeat(64), "2".repeat(64)];

/** @param {import("../page/check.js").Chain} chain @param {string[]} named @param {string} [content] */
async function verdictAt(chain, named, content = file) {
  const demands = { content: await copyOf(new Blob([content]), "report.txt") };
  return concludeChecked(await checkFile(new Blob([receipt]), demands, { genesis: chain.genesis, recoveries: named }, chain), demands);
}

/** @param {import("../page/check.js").Chain} chain it has adopted FIRST and SECOND */
async function wantOnlyANotice(chain) {
  for (const [content, result] of [[file, "VALID"], ["other", "NOT VALID"]]) {
    const named = await verdictAt(chain, [FIRST, SECOND], content);
    const unnamed = await verdictAt(chain, [FIRST], content);
    assert.deepEqual([unnamed.result, unnamed.code, unnamed.findings], [result, named.code, named.findings]);
    assert.deepEqual([unnamed.recoveries, named.recoveries], [[SECOND], undefined]);
    assert.equal(unnamed.summary, named.summary + "; this rests on a recovery that you have not named");
    assert.ok(unnamed.basis.includes(SECOND) && !unnamed.basis.includes(FIRST) && !named.basis.includes(SECOND), unnamed.basis);
    assert.equal(unnamed.reservations.join().includes(SECOND), result === "VALID", "a printed certificate has the hash");
  }
}

test("the verdict of a node's page names the recoveries that the user has not, and keeps its result", async (t) => {
  t.mock.method(globalThis, "fetch", async (/** @type {string} */ url) => {
    const { pathname, searchParams } = new URL(url, "http://node");
    return Response.json({
      "/v1/genesis": all.genesis,
      "/v1/status": { height: tip.height, final: tip, recoveries: [FIRST, SECOND] },
      "/v1/headers": [header, tip].filter(({ height }) => height === Number(searchParams.get("from"))),
      "/v1/records": { records: [] },
    }[pathname] ?? []);
  });
  await wantOnlyANotice(await nodeChain());
});
