// The coins of the node: its balance, and how its operator spends them.

import { get } from "./api.js";
import { fill, h, setText } from "./dom.js";
import { plural } from "./format.js";
import { copyable, section } from "./ui.js";

/** @typedef {import("./api.js").Status} Status */

/**
 * Returns the account that receives the node's rewards.
 * @param {Status} status
 */
function accountOf(status) {
  return status.miner || status.peer_id;
}

/**
 * Returns the node's balance with a link to the view Pay, and a function that brings it up to date.
 * @param {Status} status @param {AbortSignal} signal
 */
export function nodeBalance(status, signal) {
  const address = accountOf(status);
  const amount = h("a", { href: "#/account/" + address }, "…");
  const element = h("div", { id: "coins" },
    h("p", { class: "over" }, "Balance of this node"),
    h("p", { class: "amount" }, amount),
    h("a", { class: "button", href: "#/pay" }, "Pay"));
  const refresh = async () => {
    /** @type {import("./api.js").Account} */
    const { balance } = await get("/v1/accounts/" + address, signal);
    setText(amount, plural(balance, "coin"));
  };
  return { element, refresh };
}

/**
 * Shows the command that spends the node's coins, if it has any. Whoever reaches the page could spend them if the node
 * signed for it.
 * @param {HTMLElement} place @param {Status} status @param {string} to the receiver, or "" @param {AbortSignal} signal
 */
export async function showHowToSpend(place, status, to, signal) {
  const address = accountOf(status);
  /** @type {import("./api.js").Account} */
  const { balance } = await get("/v1/accounts/" + address, signal);
  if (balance === 0) return fill(place);
  const isNodeKey = address === status.peer_id;
  const dir = status.data_dir ?? "";
  const quoted = /^[\w./-]+$/.test(dir) ? dir : `'${dir.replaceAll("'", "'\\''")}'`;
  const keyFlags = isNodeKey ? "--node-key" + (dir && " --data-dir " + quoted) : "--key " + address;
  fill(place, section(`This node has ${plural(balance, "coin")}`, "",
    h("p", {}, "The node never signs for this page, because anybody who can open the page could then spend its coins. ",
      isNodeKey ? "To send some, run this command on the node’s machine:"
        : "Its rewards go to another key. To send some, run this command where you keep that key:"),
    h("p", {}, copyable(`lp2pnode send ${to || "ADDRESS"} ${Math.min(balance, 10)} ${keyFlags}`))));
}
