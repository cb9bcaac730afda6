// Which payments the page refuses while an earlier one waits behind a missing nonce.

import assert from "node:assert/strict";
import { test } from "node:test";

import { confirmRelease, howToFill, refuseSecondPayment } from "../page/stranded.js";

test("a stranded payment holds up a new one to any receiver", async (t) => {
  const transactions = [{ transaction: { from: "me", to: "bob", amount: 7, nonce: 1 } }];
  t.mock.method(globalThis, "fetch", async () => Response.json({ transactions }));
  const account = /** @type {any} */ ({ address: "me", stranded_amount: 7, next_nonce: 0 });
  await assert.rejects(refuseSecondPayment(account, "bob"), /payment of 7 coins to this receiver waits behind the missing nonce 0/);
  await assert.rejects(refuseSecondPayment(account, "alice"), /7 coins in all, wait behind the missing nonce 0.*record any text/);
  assert.equal(await refuseSecondPayment({ ...account, stranded_amount: undefined }, "bob"), undefined);
});

test("the advice names the dropped transaction, and says that filling the gap forfeits it", async (t) => {
  t.mock.method(globalThis, "fetch", async () => Response.json({ transactions: [] }));
  const dropped = "abcdef" + "0".repeat(58);
  const account = /** @type {any} */ ({ address: "me", stranded_amount: 7, next_nonce: 0 });
  await assert.rejects(refuseSecondPayment({ ...account, dropped }, "bob"), /forfeits the dropped transaction abcdef/);
  await assert.rejects(refuseSecondPayment(account, "bob"), /If a dropped payment had that nonce, filling the gap forfeits it/);
  assert.match(howToFill(true, dropped), /^Your next record.*forfeits the dropped transaction abcdef/);
  assert.match(howToFill(false, dropped), /^Its sender can resume the dropped transaction abcdef.*the sender’s next record/);
  assert.match(howToFill(false), /^The sender’s next record.*forfeits it/);
});

test("a record releases a stranded payment only if the user agrees", (t) => {
  const account = /** @type {any} */ ({ address: "me", stranded_amount: 7, next_nonce: 0 });
  const confirm = t.mock.fn((/** @type {string} */ _question) => false);
  Object.assign(globalThis, { window: { confirm } });
  t.after(() => Reflect.deleteProperty(globalThis, "window"));
  assert.throws(() => confirmRelease(account), /Nothing was sent/);
  assert.match(confirm.mock.calls[0].arguments[0], /7 coins in all.*forfeits it/);
  confirm.mock.mockImplementation(() => true);
  assert.doesNotThrow(() => confirmRelease(account));
});
