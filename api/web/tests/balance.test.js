import assert from "node:assert/strict";
import { test } from "node:test";

import { changeOf, withPayouts, withRunningBalance } from "../page/balance.js";

test("the rows of a history add up to the change of the balance", () => {
  /** @type {any[]} */
  const entries = [
    { height: 9, balance: 90, reward: 12 },
    { height: 9, balance: 90, transaction: { from: "other", to: "me", amount: 2, fee: 2 } },
    { height: 3, transaction: { from: "other", to: "me", amount: 0, fee: 1 } },
    { height: 2, balance: 46, transaction: { from: "me", to: "system", amount: 50, fee: 1 } },
    { height: 1, balance: 97, transaction: { from: "me", to: "", amount: 0, fee: 1 } },
    { height: 1, balance: 97, transaction: { from: "me", to: "me", amount: 70, fee: 2 } },
  ];
  /** @type {(length: number, known: object) => (number | string)[]} */
  const rows = (length, known) => withPayouts(entries.slice(0, length), "me", known)
    .map((row) => "payout" in row ? `payout ${row.payout}` : changeOf(row, "me"));
  assert.deepEqual(rows(6, { before: 100, after: 110 }), ["payout 20", 12, 2, "payout 30", 0, -51, -1, -2]);
  assert.deepEqual(rows(5, {}), [12, 2, "payout 30", 0, -51, -1], "a page that ends within a block invents no payout");
  assert.deepEqual(withRunningBalance(entries, "me").map((row) => row.balance), [90, 78, undefined, 46, 97, 98]);
});
