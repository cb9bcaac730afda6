// What the page says about a payment that is neither in the mempool nor on the best chain.

import { h } from "./dom.js";
import { plural } from "./format.js";
import { ownAddress } from "./keys.js";
import { traits } from "./traits.js";
import { accountLink } from "./ui.js";

/** @typedef {import("./api.js").Transaction} Transaction */
/** @typedef {import("./api.js").TxStatus} TxStatus */

/** @type {Map<string, Transaction>} by id, only in memory */
const seen = new Map();

/**
 * Returns the content of a transaction if a status has ever had it. The node forgets the content of one that it drops.
 * @param {TxStatus} st
 */
export function contentOf({ id, transaction }) {
  if (transaction) seen.set(id, transaction);
  return seen.get(id);
}

/**
 * Says why the node has dropped or replaced a transaction, or returns "".
 * @param {TxStatus} st
 */
export function reasonOf({ detail }) {
  return detail ? ` The reason is that ${detail}.` : "";
}

/**
 * Says that a dropped payment is not paid, and where to look before paying again. It predicts nothing, because another
 * node or the sender may still have the transaction. For any other transaction it returns null.
 * @param {TxStatus} st @param {Transaction} [tx] its content, if that is known
 */
export function unpaidNote({ state }, tx) {
  const isDropped = state === "expired" || state === "replaced" || state === "unknown" && tx !== undefined;
  const mayBePayment = tx ? tx.amount > 0 : traits.coins;
  if (!isDropped || !mayBePayment) return null;
  const own = ownAddress();
  const history = (/** @type {string} */ address, /** @type {string} */ text) => h("a", { href: "#/account/" + address }, text);
  return h("span", { class: "unpaid" }, " ",
    tx ? ["The payment of ", plural(tx.amount, "coin"), " to ", accountLink(tx.to)] : "If it was a payment, it",
    " is ", h("b", {}, "not paid now"), state === "replaced" && ", unless its replacement is the same payment",
    ". Before you pay again, look at ", tx ? history(tx.from, "the sender’s history") : "the sender’s history",
    ", where it may still appear, even under another id.",
    !tx && own !== "" && [" If you sent it from this browser, that is ", history(own, "your history"), "."]);
}
