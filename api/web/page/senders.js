// Senders with their organisations, and lists of their transactions.

import { get } from "./api.js";
import { h } from "./dom.js";
import { count, short, summary } from "./format.js";
import { labelOf } from "./labels.js";
import { orderOf } from "./orders.js";
import { traits } from "./traits.js";
import { accountLink, table } from "./ui.js";

/**
 * @typedef {import("./api.js").Account} Account
 * @typedef {import("./protocol.js").Transaction} Transaction
 */

/** @param {string} name */
export function organisationLink(name) {
  return h("a", { class: "organisation", href: "#/organisations/" + encodeURIComponent(name) }, name);
}

/**
 * Returns a link to a sender, after its organisation and its holder's name if it has them.
 * @param {string} address @param {string} [organisation] @param {string} [me] the address of this node
 */
export function senderLink(address, organisation, me) {
  const label = labelOf(address);
  return h("span", {}, organisation && [organisationLink(organisation), " "], label && [h("span", { class: "holder" }, label), " "], accountLink(address, me));
}

/**
 * Returns a mark if the key of an account was reported stolen for a height.
 * @param {Account | undefined} account @param {number} [height]
 */
export function stolenTag(account, height = -1) {
  const since = account?.writer?.stolen_since;
  return since !== undefined && since <= height
    && h("span", { class: "tag stolen", title: `The key was reported stolen since block ${since}.` }, "stolen key");
}

/**
 * Returns the accounts of the senders by their addresses, or none on a chain without organisations.
 * @param {Transaction[]} list
 * @returns {Promise<Record<string, Account | undefined>>}
 */
export async function sendersOf(list) {
  const keys = traits.organisations ? [...new Set(list.map((tx) => tx.from))] : [];
  return Object.fromEntries(await Promise.all(keys.map(async (key) => [key, await get("/v1/accounts/" + key)])));
}

/**
 * Returns what a transaction records or orders, in one line.
 * @param {Transaction} tx
 */
export function txSummary(tx) {
  const o = traits.organisations && orderOf(tx);
  if (!o) return summary(tx.data);
  if (o.add) return `Adds the key ${short(o.add)} to ${o.organisation}`;
  if (o.administrator) return `Votes for ${short(o.administrator)} as administration key of ${o.organisation}`;
  if (!o.revoke) return `Votes to remove ${o.remove}`;
  return `Revokes the key ${short(o.revoke)}${o.stolen_since ? " as stolen since block " + count(o.stolen_since) : ""}`;
}

/**
 * Returns a table. On a chain with organisations, it leaves out each column of coins in which all are 0.
 * @param {string} caption @param {string[]} head @param {any[][]} rows
 */
export function transactionTable(caption, head, rows) {
  /** @type {(cell: unknown, i: number) => boolean} */
  const shown = (_, i) => !traits.organisations || !/^(Amount|Fee|Coins|Balance)$/.test(head[i])
    || rows.some((row) => /[1-9]/.test(row[i]));
  return table(caption, head.filter(shown), rows.map((row) => row.filter(shown)));
}
