// The latest transactions of the best chain.

import { get } from "./api.js";
import { h, update } from "./dom.js";
import { count, plural } from "./format.js";
import { transactionID } from "./protocol.js";
import { senderLink, sendersOf, stolenTag, txSummary } from "./senders.js";
import { accountLink, blockLink, section, table, txLink } from "./ui.js";

/**
 * @typedef {import("./live.js").Head} Head
 * @typedef {import("./protocol.js").Transaction} Transaction
 * @typedef {{block: Head, id: string, tx: Transaction, sender?: import("./api.js").Account}} Entry
 */

const SHOWN = 5;

/**
 * Returns the last transactions of a block, the latest first.
 * @param {Head} block @param {AbortSignal} signal
 * @returns {Promise<Entry[]>}
 */
async function lastEntries(block, signal) {
  /** @type {import("./protocol.js").Block} */
  const { transactions } = await get("/v1/blocks/" + block.hash, signal);
  const last = transactions.slice(-SHOWN).reverse();
  const senders = await sendersOf(last);
  return Promise.all(last.map(async (tx) => ({ block, id: await transactionID(tx), tx, sender: senders[tx.from] })));
}

/** @param {Entry} entry @param {string | undefined} me the address of this node */
function entryRow({ block, id, tx, sender }, me) {
  return [
    txLink(id),
    blockLink(block.hash, count(block.height)),
    h("span", {}, senderLink(tx.from, sender?.organisation, me), stolenTag(sender, block.height)),
    h("span", { class: "note" },
      tx.amount > 0 && [plural(tx.amount, "coin"), " to ", accountLink(tx.to, me), tx.data !== "" && ": "],
      txSummary(tx)),
  ];
}

/**
 * Returns the list, and a function that brings it up to date with the headers that the page has.
 * @param {import("./live.js").Live} live @param {AbortSignal} signal
 */
export function recentTransactions(live, signal) {
  const body = h("div", {});
  const element = section("Recent transactions", "", body);
  element.id = "recent";
  /** @type {Map<string, Entry[]>} of the listed blocks by their hashes, because a block can have megabytes */
  let known = new Map();
  const refresh = async () => {
    const blocks = live.heads.filter((b) => b.tx_count > 0).reverse();
    const searched = live.heads[0]?.height > 0 ? `The last ${count(live.heads.length)} blocks have` : "The chain has";
    /** @type {Map<string, Entry[]>} */
    const listed = new Map();
    /** @type {Entry[]} */
    const entries = [];
    for (const block of blocks) {
      if (entries.length >= SHOWN) break;
      const last = known.get(block.hash) ?? await lastEntries(block, signal);
      listed.set(block.hash, last);
      entries.push(...last);
    }
    known = listed;
    const rows = entries.slice(0, SHOWN).map((entry) => entryRow(entry, live.status?.miner));
    update(body, rows.length > 0
      ? table("Recent transactions, the latest first", ["Id", "Block", "From", "Content"], rows)
      : h("p", { class: "quiet" }, `${searched} no transactions. `, h("a", { href: "#/records" }, "Record a document"), "."));
  };
  return { element, refresh };
}
