// The miners' shares of the latest blocks.

import assert from "node:assert/strict";
import { test } from "node:test";

import { minerShares } from "../page/shares.js";

/** @param {string} letters the miner of each block after genesis */
function sharesOf(letters) {
  const heads = ["", ...letters].map((miner, height) => ({ miner, height, hash: "", timestamp: 0, difficulty: 1, tx_count: 0 }));
  const { total, miners } = minerShares(heads);
  return [total, ...miners.map(({ blocks, last }) => `${last.miner}:${blocks}@${last.height}`)].join(" ");
}

test("only the last 100 blocks after genesis count", () => {
  assert.equal(sharesOf(""), "0");
  assert.equal(sharesOf("abb"), "3 b:2@3 a:1@1");
  assert.equal(sharesOf("c" + "a".repeat(99) + "b"), "100 a:99@100 b:1@101");
});

test("of two equal shares, the one with the later block comes first", () => {
  assert.equal(sharesOf("abab"), "4 b:2@4 a:2@3");
});
