// Transactions that are stranded behind a missing nonce: what fills that gap, and the question before it releases payments.

import { get } from "./api.js";
import { plural, short } from "./format.js";

/**
 * Says what it costs to fill a gap. The page does not keep a payment, so it cannot resume one.
 * @param {string} [dropped] the transaction that had the missing nonce, if the node remembers it
 */
function forfeit(dropped) {
  const loss = dropped
    ? `Filling the gap forfeits the dropped transaction ${short(dropped)}. If that was a payment,`
    : "If a dropped payment had that nonce, filling the gap forfeits it, so";
  return `${loss} it has to be made again once the new transaction is settled.`;
}

/**
 * Says what fills a gap in the nonces of a key.
 * @param {boolean} isOwn whether this browser has that key @param {string} [dropped] as for forfeit
 */
export function howToFill(isOwn, dropped) {
  const resume = dropped && !isOwn ? `Its sender can resume the dropped transaction ${short(dropped)} to close the gap. Otherwise, the` : "The";
  return `${isOwn ? "Your" : resume + " sender’s"} next record or payment fills that gap. `
    + `If several nonces are missing, each new transaction fills one. ${forfeit(dropped)}`;
}

let accepted = ""; // the question to which the user has last agreed

/**
 * Throws an error if the account's next transaction can release earlier payments, and the user does not agree.
 * @param {import("./api.js").Account} account
 */
export function confirmRelease({ stranded_amount: amount, next_nonce: nonce, dropped }) {
  if (!amount) return;
  const question = `Earlier payments of yours, ${plural(amount, "coin")} in all, are waiting behind the missing nonce ${nonce}. `
    + `This transaction takes that nonce and can release them. ${forfeit(dropped)} Send it anyway?`;
  if (question !== accepted && !window.confirm(question)) throw new Error("Nothing was sent.");
  accepted = question;
}

/**
 * Throws an error if a payment from the account could release an earlier one, which this payment or a later one may be meant to replace.
 * @param {import("./api.js").Account} account @param {string} to
 */
export async function refuseSecondPayment({ address, stranded_amount: amount, next_nonce: nonce, dropped }, to) {
  if (!amount) return;
  for (const { transaction: tx } of (await get("/v1/pool?limit=1000")).transactions) {
    const paysReceiver = tx.from === address && tx.to === to && tx.amount > 0;
    if (paysReceiver && tx.nonce > nonce) {
      throw new Error(`Nothing was sent, because your earlier payment of ${plural(tx.amount, "coin")} to this receiver waits behind `
        + `the missing nonce ${nonce}, and could be paid as well. To complete that payment, record any text. ${forfeit(dropped)}`);
    }
  }
  throw new Error(`Nothing was sent, because earlier payments of yours, ${plural(amount, "coin")} in all, wait behind `
    + `the missing nonce ${nonce}, and could be paid as well. To complete those payments, record any text. ${forfeit(dropped)}`);
}
