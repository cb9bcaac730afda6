// What the views compute and write, without a document.

import assert from "node:assert/strict";
import { test } from "node:test";

import { balanceSteps, checkReceiver } from "../page/account.js";
import { publicKeyOf } from "../page/ed25519.js";
import { addressOf, REGISTER } from "../page/address.js";
import { downsample, scale, TIME_STEPS } from "../page/chart.js";
import { withoutBidi } from "../page/dom.js";
import { outcome, progress } from "../page/follow.js";
import { standing } from "../page/forks.js";
import { ago, bytes, count, duration, nodeName, origin, plural, recordOf, rough, short } from "../page/format.js";
import { activity, chartPoints, networkRate } from "../page/network.js";
import { agreement, groupByTip } from "../page/nodemap.js";
import { activeGaps } from "../page/pace.js";
import { describe, transactionMove, transactionSummary } from "../page/reorg.js";
import { traits } from "../page/traits.js";
import { branches, followedTip, layOut, seenBy, tipOf } from "../page/tree.js";

test("a text of another node cannot reorder the line", () => {
  assert.equal(withoutBidi("by \u202enna\u2066 שלום"), "by \ufffdnna\ufffd שלום");
});

test("numbers, times and hashes are readable", () => {
  assert.equal(count(1234567), "1\u202f234\u202f567");
  assert.equal(count(999), "999");
  assert.equal(rough(16777216, "H/s"), "16.8\u202fMH/s");
  assert.equal(rough(7), "7");
  assert.equal(rough(999_600), "1.00\u202fM");
  assert.equal(bytes(12), "12 bytes");
  assert.equal(plural(1, "block"), "1 block");
  assert.equal(plural(2, "block"), "2 blocks");
  assert.equal(duration(90), "90 ms");
  assert.equal(duration(61_000), "61 s");
  assert.equal(duration(3_600_000), "60 min");
  assert.equal(ago(1000, 1200), "just now");
  assert.equal(ago(10_000, 4000), "in 6.0 s");
  assert.equal(short("0".repeat(58) + "abcdef"), "000000…abcdef");
  assert.equal(nodeName("lp2pnode/1.0 Ann's desk"), "Ann's desk");
  assert.equal(nodeName("lp2pnode/1.0") + nodeName(undefined), "");
  assert.equal(origin({ origin: "miner" }), "mined by this node");
  assert.match(origin({ origin: "gossip", peer: "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN" }), /received by gossip from peer …4kx6nXTN/);
});

/** @param {string} hash @param {string} parent @param {number} height @param {number} work @param {number} seen */
function block(hash, parent, height, work, seen) {
  return { hash, parent, height, work: String(work), seen: new Date(seen).toISOString(), difficulty: 1, timestamp: seen, miner: "", tx_count: 0, source: { origin: "gossip" }, best: false };
}

// g─a─b─c and on a: x, which came first, and on x: y.
const TREE = [
  block("g", "", 0, 1, 0), block("a", "g", 1, 2, 10), block("x", "a", 2, 3, 20), block("b", "a", 2, 3, 30),
  block("y", "x", 3, 4, 40), block("c", "b", 3, 5, 50),
];

test("the best chain has the most work, and among equals was seen first", () => {
  const at = (/** @type {number} */ time) => tipOf(seenBy(TREE, time))?.hash;
  assert.deepEqual([0, 10, 20, 30, 40, 50].map(at), ["g", "a", "x", "x", "y", "c"]);
  assert.equal(tipOf([]), null);
});

test("work beyond 2^53 is compared exactly", () => {
  const [a, b] = [block("a", "g", 1, 0, 1), block("b", "g", 1, 0, 2)];
  a.work = "9007199254740993000000001";
  b.work = "9007199254740993000000002";
  assert.equal(tipOf([a, b])?.hash, "b");
});

test("the tree keeps the best chain in lane 0 and side branches beside it", () => {
  const rows = layOut(TREE);
  assert.deepEqual(rows.map((r) => r.block.hash + r.lane), ["c0", "y1", "b0", "x1", "a0", "g0"]);
  assert.deepEqual(rows.filter((r) => r.tip).map((r) => r.block.hash), ["c"]);
  const two = layOut([...TREE, block("z", "b", 3, 4, 60)]);
  assert.deepEqual(two.filter((r) => r.lane > 0).map((r) => r.block.hash + r.lane).sort(), ["x1", "y1", "z2"]);
  const apart = layOut([...TREE, block("d", "c", 4, 6, 70), block("e", "d", 5, 7, 80), block("p", "d", 5, 6, 90)]);
  assert.equal(apart.find((r) => r.block.hash === "p")?.lane, 1, "a lane is free again below a fork");
  assert.deepEqual(layOut(TREE, "y").filter((r) => r.best).map((r) => r.block.hash), ["y", "x", "a", "g"], "the node's tip decides");
});

test("branches have their missing work", () => {
  assert.deepEqual(branches(TREE).map((b) => [b.tip.hash, b.best, String(b.behind)]), [["c", true, "0"], ["y", false, "1"]]);
});

/** @type {import("../page/api.js").Reorg} */
const REORG = {
  number: 0, at: "2026-01-02T03:04:05Z", source: { origin: "gossip", peer: "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN" },
  fork: { height: 7, hash: "f" }, fork_work: "100",
  old: { tip: { height: 9, hash: "o" }, length: 2, work: "120" }, new: { tip: { height: 10, hash: "n" }, length: 3, work: "130" },
};

test("a reorg is described with its blocks and the reason", () => {
  const text = describe(REORG).join(" ");
  for (const words of ["reverted blocks 8 to 9 (2 blocks) and added blocks 8 to 10 (3 blocks)", "start after block 7", "30 hashes instead of 20", "received by gossip"]) assert.ok(text.includes(words), text);
  const shorter = { ...REORG, new: { tip: { height: 8, hash: "n" }, length: 1, work: "121" }, source: { origin: "miner" } };
  assert.match(describe(shorter).join(" "), /added block 8 \(1 block\).*Work decides, not length.*mined by this node/);
});

test("a reorg to a final branch with less work is not explained by work", () => {
  const text = describe({ ...REORG, new: { tip: { height: 8, hash: "n" }, length: 1, work: "110" } }).join(" ");
  assert.match(text, /validators/);
  assert.doesNotMatch(text, /has more work|Work decides/);
});

test("a reorg that a certificate caused is not explained by work, even if the new branch has more", () => {
  const text = describe({ ...REORG, source: { origin: "finality" } }).join(" ");
  assert.match(text, /validators voted/);
  assert.doesNotMatch(text, /has more work|deciding block/);
});

test("a reorg without a new branch credits neither work nor votes", () => {
  const text = describe({ ...REORG, new: { tip: REORG.fork, length: 0, work: "100" } }).join(" ");
  assert.match(text, /reverted blocks 8 to 9 \(2 blocks\), and added none\.$/);
});

test("the best chain is said to have the most work only if it has", () => {
  const words = (/** @type {string} */ tip, isCut = false) => branches(TREE, tip).map((b, _, all) => standing(b, all, isCut));
  assert.deepEqual(words("c"), [", the most: this is the best chain", ", 1 hashes behind"]);
  assert.deepEqual(words("y"), [": the validators’ votes make this the best chain", ", 1 hashes more, but votes count more than work"]);
  assert.deepEqual(words("y", true), [", on the best chain", ", on a side branch"]);
});

test("without validators, no votes are said to outweigh work", () => {
  traits.validators = false;
  const text = describe({ ...REORG, source: { origin: "finality" } }).join(" ");
  const words = branches(TREE, "y").map((b, _, all) => standing(b, all, false));
  traits.validators = true;
  assert.match(text, /the block that --trust pins/);
  assert.deepEqual(words, [": this is the best chain, although another has more", ", 1 hashes more, but the node does not follow it"]);
});

test("with validators, the tip of an earlier time is the one that the node followed", () => {
  const blocks = TREE.map((b) => ({ ...b, best: "gaxy".includes(b.hash) }));
  assert.equal(followedTip(blocks, [], 50)?.hash, "y", "the heavier branch was never adopted");
  const reorgs = [{ ...REORG, at: new Date(60).toISOString(), old: { ...REORG.old, tip: { height: 3, hash: "c" } } }];
  assert.deepEqual([40, 50, 60].map((at) => followedTip(blocks, reorgs, at)?.hash), ["y", "c", "y"]);
});

test("reverted transactions are summarised and described", () => {
  const was = { height: 8, block: "b".repeat(64), index: 0 };
  const list = [
    { id: "1", was, state: "included", now: { height: 10, block: "c".repeat(64), index: 1 } },
    { id: "2", was, state: "pending" }, { id: "3", was, state: "replaced" }, { id: "4", was, state: "included", now: was },
  ];
  const branch = (/** @type {number} */ length, /** @type {number[]} */ ...counts) => /** @type {any} */ ({ length, blocks: counts.map((n) => ({ tx_count: n })) });
  assert.equal(transactionSummary(list, branch(2, 1, 3)), "The reverted blocks had 4 transactions: 2 on the best chain again, 1 waiting in the mempool, 1 replaced by another transaction.");
  assert.equal(transactionSummary(list.slice(1, 2), branch(1, 1)), "The reverted blocks had 1 transaction: 1 waiting in the mempool.");
  assert.equal(transactionSummary([], branch(1, 0)), "The reverted blocks had no transactions.");
  assert.equal(transactionSummary([], branch(13, 0, 0)), "The last 2 reverted blocks had no transactions. The transactions of 11 earlier blocks are not counted here.");
  assert.equal(transactionSummary(list.slice(1, 3), branch(3, 4, 3)), "The last 2 reverted blocks had 7 transactions. "
    + "Of the first 2: 1 waiting in the mempool, 1 replaced by another transaction. The transactions of 1 earlier block are not counted here.");
  assert.match(transactionMove(list[0]), /was in block 8 .*, is now in block 10/);
  assert.match(transactionMove(list[1]), /is now waiting in the mempool/);
});

test("the activity of the node is a sentence", () => {
  /** @type {any} */
  const st = { synced: true, mining: false, height: 10, hashrate: 0 };
  assert.match(activity(st, 0), /does not mine/);
  assert.match(activity({ ...st, mining: true, hashrate: 2e6 }, 0), /Mining at 2\.00\u202fMH\/s/);
  assert.match(activity({ ...st, miner: "x", mining_paused: "waiting for a peer" }, 0), /Mining is paused: waiting for a peer/);
  assert.equal(activity({ ...st, miner: "x", mining_paused: "in any words", resting: true }, 0), "Synced. Waiting for transactions.");
  assert.match(activity({ ...st, synced: false, sync_target: 110 }, 10), /100 blocks behind.*about 10 s to go/);
  assert.match(activity({ ...st, synced: false, sync_waiting: "any words", fetching_certificates: true }, 0), /Fetching the certificates/);
  assert.match(activity({ ...st, synced: false, sync_target: 5 }, 0), /Asking the peers/);
  assert.match(activity({ ...st, synced: false, sync_target: 110, sync_waiting: "peer 12D3 did not answer" }, 0), /Waiting.*peer 12D3 did not answer/);
});

test("nodes are grouped by the block that they follow", () => {
  const rows = layOut(TREE, "c");
  const at = (/** @type {string} */ tip, /** @type {number} */ height) => ({ id: tip + height, name: tip, tip, height });
  const groups = groupByTip([at("c", 3), at("c", 3), at("y", 3), at("?", 9)], rows);
  assert.deepEqual(groups.map((g) => [g.tip, g.place, g.members.length]), [["y", "side", 1], ["c", "best", 2], ["?", "unknown", 1]]);
  assert.equal(agreement(groups), "The network is split: 2 nodes follow one branch, 1 another. 1 node cannot be placed: this node does not have the block.");
  assert.equal(agreement(groupByTip([at("c", 3)], rows)), "This node is alone.");
  assert.equal(agreement(groupByTip([at("c", 3), at("b", 2)], rows)), "2 nodes follow the same chain.");
  const top = rows.filter((r) => r.block.height >= 3);
  assert.equal(agreement(groupByTip([at("c", 3), at("c", 3), at("b", 2)], top)), "2 nodes follow the same chain. 1 node is further behind.");
  assert.equal(agreement(groupByTip([at("c", 3), { ...at("x", 2), side: true }], top)), "The network is split: 1 node follows one branch, 1 another.");
});

test("charts and hash rate come from the headers", () => {
  const heads = Array.from({ length: 30 }, (_, i) => ({ height: i, hash: "", timestamp: 1000 + i * 2000, difficulty: 100, miner: "", tx_count: 0 }));
  const c = chartPoints(heads, 2000);
  assert.equal(c.times.length, 28);
  assert.ok(c.times.every((p) => p.y === 2000));
  assert.ok(c.difficulty.every((p) => p.y > 0));
  assert.equal(networkRate(heads), 50);
  assert.equal(networkRate([]), 0);
  assert.equal(downsample(c.times, 7).length, 7);
});

/**
 * Returns a chain of difficulty 1000 that starts at its genesis.
 * @param {number[]} gaps the seconds before each block
 */
function headsAfter(gaps) {
  let timestamp = 0;
  return [0, ...gaps].map((seconds, height) => {
    timestamp += seconds * 1000;
    return { height, hash: "", timestamp, difficulty: 1000, miner: "", tx_count: 0 };
  });
}

test("rates leave out the time since the genesis and a night's pause, but not slow miners", () => {
  const [weeks, night] = [3_000_000, 40_000];
  const steady = Array(20).fill(10);
  for (const gaps of [[weeks, 10], [weeks, ...steady, night], [weeks, 10, night, 10], [weeks, ...steady, night, 10, night, ...steady]]) {
    assert.equal(networkRate(headsAfter(gaps), 10_000), 100, gaps.join());
    assert.ok(chartPoints(headsAfter(gaps), 10_000).times.every((p) => p.y === 10_000), gaps.join());
  }
  assert.equal(networkRate(headsAfter([weeks]), 10_000), 0);
  assert.equal(networkRate(headsAfter([weeks, 1, 1, 98]), 10_000), 30, "bad luck is no pause");
  assert.equal(activeGaps(headsAfter([weeks, ...steady, ...Array(6).fill(500)]), 10_000).length, 26);
});

test("the scale of a chart has round values from 0 to above the highest point", () => {
  assert.deepEqual(scale(0), [0, 1]);
  assert.deepEqual(scale(1000), [0, 500, 1000]);
  assert.deepEqual(scale(34_500), [0, 10_000, 20_000, 30_000, 40_000]);
  assert.deepEqual(scale(200_000, TIME_STEPS).map(duration), ["0 ms", "60 s", "2 min", "3 min", "4 min"]);
});

test("a balance changes in steps, and ends with the present one", () => {
  /** @param {number} timestamp @param {number} [balance] */
  const entry = (timestamp, balance) => /** @type {any} */ ({ timestamp, balance });
  const xy = (/** @type {{x: number, y: number}[]} */ points) => points.map((p) => `${p.x}:${p.y}`).join(" ");
  assert.equal(xy(balanceSteps([entry(30, 50), entry(25), entry(20, 70)], { balance: 50, now: 40 })), "20:70 30:70 30:50 40:50");
  assert.equal(xy(balanceSteps([entry(20, 70)], { balance: 60, now: 40, before: 0 })), "20:0 20:0 20:70 40:70 40:60");
  assert.equal(xy(balanceSteps([], { balance: 5, now: 40 })), "40:5");
});

test("a transaction is on its way until it is final, or has 6 confirmations", () => {
  /** @param {number} confirmations @param {boolean} [final] */
  const included = (confirmations, final) => /** @type {any} */ ({ id: "ab", state: "included", included: { height: 7, confirmations, final }, transaction: { amount: 0, data: "a text" } });
  const pending = /** @type {any} */ ({ id: "ab", state: "pending" });
  assert.deepEqual(progress(pending, true), { done: 0.1, stages: ["In the mempool", "In a block", "Final"] });
  assert.deepEqual(progress(included(1), false), { done: 0.5, stages: ["In the mempool", "In block 7", "1 of 6 confirmations"] });
  assert.equal(outcome(included(5), false) + outcome(included(9), true) + outcome(pending, false), "");
  assert.equal(outcome(/** @type {any} */ ({ id: "ab", state: "unknown", behind_code: "catching_up" }), true), "");
  assert.equal(outcome(included(6), false), "The record “a text” has 6 confirmations.");
  assert.equal(outcome(included(2, true), true), "The record “a text” is final.");
  assert.equal(outcome(/** @type {any} */ ({ id: "ab", state: "expired" }), true), "Transaction ab was dropped from the mempool, and is in no block of the best chain.");
});

test("a record names its file, also if it has the content", () => {
  const file = { name: "a.txt", sha256: "ab".repeat(32), size: 1 };
  for (const record of [file, { ...file, text: "a" }, { base64: "/w==", ...file }]) assert.equal(recordOf(JSON.stringify(record)).file?.name, "a.txt");
  assert.equal(recordOf(JSON.stringify({ ...file, other: 1 })).file, undefined);
});

test("the Pay form pays an ordinary address, but never the system account or one that can have no key", () => {
  for (let seed = 0; seed < 8; seed++) checkReceiver(addressOf(publicKeyOf(new Uint8Array(32).fill(seed))));
  for (const y of [0, 1, 2, 3]) { // of order 4, neutral, no point, and outside the subgroup
    assert.throws(() => checkReceiver(addressOf(Uint8Array.of(y, ...new Uint8Array(31)))), /No key can have/);
  }
  assert.throws(() => checkReceiver(REGISTER), /system account/);
});
