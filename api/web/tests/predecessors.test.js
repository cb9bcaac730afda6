// Receipts of earlier and of ended ledgers, against the vectors of package record.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { checkFile, concludeChecked } from "../page/check.js";
import { parsePredecessors } from "../page/finality.js";
import { copyOf } from "../page/folder.js";

const all = JSON.parse(readFileSync(new URL("../../../chain/record/testdata/predecessors.json", import.meta.url), "utf8"));
const [genesis, ...predecessors] = await parsePredecessors([all.genesis, ...all.predecessors]);

/**
 * @param {{receipt: string, file: string}} vector @param {import("../page/check.js").Chain["factsOf"]} factsOf
 * @param {import("../page/finality.js").Genesis} [chosen] the genesis file in the page's form
 */
async function verdictOn({ receipt, file }, factsOf, chosen = genesis) {
  const demands = { content: await copyOf(new Blob([file]), "report.txt") };
  const checked = await checkFile(new Blob([receipt]), demands, { genesis: chosen, recoveries: [] }, { genesis, predecessors, factsOf });
  return { ...concludeChecked(checked, demands), ledger: checked.v?.predecessor ? checked.v.genesis?.name : undefined };
}

const current = async () => ({ standing: { status: "current" } });

test("a receipt is checked against the predecessor for which it is signed, and the present node is not asked about it", async () => {
  for (const vector of all.vectors) {
    const found = await verdictOn(vector, current);
    assert.deepEqual([found.result, found.code, found.ledger], [vector.result, vector.code, vector.ledger], vector.name);
    assert.ok(found.summary.includes(vector.line), `${vector.name}: ${found.summary}`);
    if (found.result === "VALID") assert.equal(found.status, vector.ledger ? "unknown" : "current", vector.name);
  }
});

test("a genesis file of the user sets the predecessors aside", async () => {
  assert.equal((await verdictOn(all.vectors[1], current, predecessors[0])).code, "unsigned");
});

test("the status from an ended ledger is as of its end", async () => {
  const found = await verdictOn(all.vectors[0], async () => ({ ...await current(), ended: all.ended.timestamp }));
  assert.deepEqual([found.result, found.code, found.status], ["VALID", all.ended.code, "current"]);
  for (const words of [found.summary, found.notice]) assert.ok(words.includes(all.ended.words), words);
});
