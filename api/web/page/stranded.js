// Transactions that are stranded behind a missing nonce: what fills that gap, and the question before it releases payments.

import { get } from "./api.js";
import { plural } from "./format.js";

/**
 * Says what fills a gap in the nonces of a key.
 * @param {boolean} isOwn whether this browser has that key
 */
export function howToFill(isOwn) {
  return `${isOwn ? "Your" : "The sender’s"} next record or payment fills that gap. If several nonces are missing, each new transaction fills one.`;
}

let accepted = ""; // the question to which the user has last agreed

/**
 * Throws an error if the account's next transaction can release earlier payments, and the user does not agree.
 * @param {import("./api.js").Account} account
 */
export function confirmRelease({ stranded_amount: amount, next_nonce: nonce }) {
  if (!amount) return;
  const question = `Earlier payments of yours, ${plural(amount, "coin")} in all, are waiting behind the missing nonce ${nonce}. `
    + "This transaction takes that nonce and can release them. Send it anyway?";
  if (question !== accepted && !window.confirm(question)) throw new Error("Nothing was sent.");
  accepted = question;
}

/**
 * Throws an error if a payment from the account could release an earlier one, which this payment or a later one may be meant to replace.
 * @param {import("./api.js").Account} account @param {string} to
 */
export async function refuseSecondPayment({ address, stranded_amount: amount, next_nonce: nonce }, to) {
  if (!amount) return;
  for (const { transaction: tx } of (await get("/v1/pool?limit=1000")).transactions) {
    const paysReceiver = tx.from === address && tx.to === to && tx.amount > 0;
    if (paysReceiver && tx.nonce > nonce) {
      throw new Error(`Nothing was sent, because your earlier payment of ${plural(tx.amount, "coin")} to this receiver waits behind `
        + `the missing nonce ${nonce}, and could be paid as well. To complete that payment, record any text.`);
    }
  }
  throw new Error(`Nothing was sent, because earlier payments of yours, ${plural(amount, "coin")} in all, wait behind `
    + `the missing nonce ${nonce}, and could be paid as well. To complete those payments, record any text.`);
}
