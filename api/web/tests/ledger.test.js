// What the view Ledger computes and writes, without a document.

import assert from "node:assert/strict";
import { test } from "node:test";

import { getStatus, nodeTime } from "../page/api.js";
import { stepsOf } from "../page/chain.js";
import { problems } from "../page/health.js";
import { membersOf } from "../page/members.js";
import { perMinute } from "../page/pace.js";
import { hasOverdueBlock } from "../page/history.js";
import { describeMargin } from "../page/quorum.js";
import { statesOf } from "../page/validators.js";

/**
 * Returns validators named a, b, c and so on. Each has the power 1 and is connected, unless its fields say otherwise.
 * @param {Partial<import("../page/api.js").Validator>[]} fields
 * @returns {any}
 */
function validators(...fields) {
  return { validators: fields.map((own, i) => ({ address: "address " + i, name: "abcdefg"[i], power: 1, connected: true, ...own })) };
}

const MISSING = { missing: "it has left", connected: false };
const time = (/** @type {number} */ seconds) => new Date(seconds * 1000).toISOString();
const LEFT = { connected: false, disconnected: time(100), last_vote: time(99) };
const UNHEARD = { connected: false };

test("the margin counts power, and assumes that the strongest validators fail", () => {
  for (const [all, tone, words] of [
    [validators({}), "good", "They are a quorum, but none may fail."],
    [validators({}, {}, {}), "good", "They are a quorum, but none may fail."],
    [validators({}, {}, {}, {}), "good", "1 of them may fail without stopping the ledger."],
    [validators({}, {}, {}, {}, {}, {}), "good", "1 of them may fail without stopping the ledger."],
    [validators({}, {}, {}, {}, {}, {}, {}), "good", "2 of them may fail without stopping the ledger."],
    [validators({}, {}, {}, {}, {}, {}, MISSING), "busy", "1 more may fail without stopping the ledger."],
    [validators({}, {}, {}, LEFT), "busy", "They are a quorum, but no more may fail."],
    [validators({}, {}, {}, UNHEARD), "busy", "They are a quorum, but no more may fail."],
    [validators({}, {}, {}, { ...LEFT, last_vote: time(110) }), "good", "1 of them may fail without stopping the ledger."],
    [validators({}, {}, {}, {}, {}, {}, LEFT), "busy", "1 more may fail without stopping the ledger."],
    [validators({}, {}, LEFT, LEFT), "wrong", "Too few of them are at work for a quorum."],
    [validators({}, {}, UNHEARD, UNHEARD), "busy", "This node has not heard from c and d yet, so it cannot tell how many may fail."],
    [validators({}, {}, {}, MISSING), "busy", "They are a quorum, but no more may fail."],
    [validators({}, {}, {}, { contradicts: true }), "busy", "They are a quorum, but no more may fail."],
    [validators({}, {}, MISSING, MISSING), "wrong", "Too few of them are at work for a quorum."],
    [validators(MISSING), "wrong", "Too few of them are at work for a quorum."],
    [validators({}, { power: 4 }, { power: 4 }, {}), "good", "The ledger depends on b and c."],
  ]) {
    assert.deepEqual(describeMargin(statesOf(all), {}), { tone, words });
  }
  const healthy = statesOf(validators({}, {}, {}, {}));
  assert.equal(describeMargin(healthy, { cutOff: "it has no peers" }).tone, "wrong");
  assert.equal(describeMargin(healthy, { conflict: "two final blocks" }).tone, "wrong");
  assert.doesNotMatch(describeMargin(healthy, { isPaused: true }).words, /may fail/);
  const unsigned = statesOf(validators({ own: true }, {}, {}, {}), { problems: [{ code: "signer_failing" }] });
  assert.equal(describeMargin(unsigned, {}).words, "They are a quorum, but no more may fail.");
});

test("a validator that is not connected works only while its votes arrive through others", () => {
  const at = (/** @type {number} */ seconds, connected = false) => ({ connected, last_vote: time(seconds) });
  const states = (/** @type {any} */ all) => statesOf(all).map(({ state }) => state).join();
  assert.equal(states(validators(at(100, true), at(99), at(80), at(80, true))), "working,working,away,working");
  assert.equal(states(validators({}, UNHEARD, { ...UNHEARD, disconnected: time(100) })), "working,unheard,away");
  assert.equal(states(validators(LEFT, { ...LEFT, last_vote: time(101) }, { ...LEFT, last_vote: time(103) })), "away,away,working");
  assert.equal(states({ ...validators({ own: true }, {}), silent: "it has lost its votes" }), "silent,working");
});

test("each missing validator is a problem, unless the node reports that itself", () => {
  const codes = (/** @type {any} */ status) => problems(status, validators({}, MISSING, MISSING)).map((p) => p.code);
  assert.deepEqual(codes({}), ["validator_missing", "validator_missing"]);
  assert.deepEqual(codes({ warnings: [{ name: "validators", code: "validator_missing", detail: "two" }] }), ["validator_missing"]);
});

test("each organisation and each validator is in exactly one row", () => {
  const all = statesOf(validators({ name: "north" }, { name: "server-7", organisation: "north" }, { name: "south" }));
  const rows = membersOf(all, {
    organisations: [{ name: "north", administrator: "n" }, { name: "south", administrator: "s" }, { name: "west" }],
    proposals: [{ voter: "v", organisation: "east", administrator: "e" }, { voter: "v", organisation: "south" }],
  });
  assert.deepEqual(rows.map((m) => [m.name, m.admission, m.node?.validator.address]), [
    ["east", "proposed", undefined], ["north", "admitted", "address 1"], ["north", undefined, "address 0"],
    ["south", "admitted", "address 2"], ["west", "removed", undefined],
  ]);
});

test("the rate is that of the last minute, also if the headers cover less", () => {
  /** @type {(first: number, blocks: number, ms: number, each: number) => any[]} */
  const heads = (first, blocks, ms, each) => Array.from({ length: blocks }, (_, i) => ({ height: first + i, timestamp: 1e6 + i * ms, tx_count: each }));
  assert.equal(perMinute(heads(9, 500, 500, 1), 1e6 + 499 * 500), 120);
  assert.equal(perMinute(heads(9, 500, 50, 10), 1e6 + 499 * 50), 12_000);
  assert.equal(perMinute(heads(0, 4, 50, 1), 1e6 + 200), 4, "a new chain had no earlier records");
  assert.equal(perMinute(heads(9, 500, 50, 10), 2e6), 0);
  assert.equal(perMinute([], 0), 0);
});

test("the page goes by the node's clock if its own is wrong", async (t) => {
  t.mock.method(Date, "now", () => 1e9);
  for (const [ahead, want] of [[-600_000, -600_000], [2000, 0]]) {
    const date = new Date(1e9 + ahead).toUTCString();
    t.mock.method(globalThis, "fetch", async () => new Response("{}", { headers: { "Content-Type": "application/json", Date: date } }));
    await getStatus();
    assert.equal(nodeTime() - 1e9, want);
  }
});

test("a block and the empty one that its producer adds are one step", () => {
  /** @type {any[]} */
  const blocks = [["a", 0], ["b", 3], ["b", 0], ["c", 1], ["d", 0], ["a", 1], ["a", 2]]
    .map(([miner, transactions], i) => ({ height: 2 + i, miner, tx_count: transactions }));
  const steps = (/** @type {boolean} */ paired) => stepsOf(blocks, paired).map((step) => step.map((b) => b.height).join("+")).join();
  assert.equal(steps(true), "2,3+4,5,6,7,8");
  assert.equal(steps(false), "2,3,4,5,6,7,8");
});

test("only an old block with transactions above the final one shows that the ledger has stopped", () => {
  const old = { height: 8, timestamp: 0, tx_count: 1 };
  assert.equal(hasOverdueBlock([old], 7), true);
  assert.equal(hasOverdueBlock([old], 8), false);
  assert.equal(hasOverdueBlock([{ ...old, tx_count: 0 }], 7), false);
  assert.equal(hasOverdueBlock([{ ...old, timestamp: Number.MAX_SAFE_INTEGER }], 7), false);
});
