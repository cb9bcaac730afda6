// Transactions that are stranded behind a missing nonce: what fills that gap, and the question before it releases payments.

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
