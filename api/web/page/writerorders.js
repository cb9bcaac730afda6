// The orders with which an administrator admits and revokes writers (protocol §12.11). This module does not use the
// document, and keeps nothing. The orders need no outbox, because the node knows which of them it has.

import { keyOf, REGISTER } from "./address.js";
import { get, post } from "./api.js";
import { fromHex } from "./bytes.js";
import { canonical } from "./canonical.js";
import { verifySignatureFast } from "./ed25519.js";
import { count } from "./format.js";
import { joinValue } from "./input.js";
import { exportAdvice, sign } from "./keys.js";
import { nextChange, settledHeight } from "./lookup.js";
import { orderOf, requestBytes } from "./orders.js";
import { confirmRelease } from "./stranded.js";

/**
 * @typedef {import("./api.js").Account} Account
 * @typedef {import("./api.js").Transaction} Transaction
 * @typedef {import("./orders.js").Order} Order
 * @typedef {object} Situation what the node knows about the key of an order
 * @property {import("./api.js").Writer} [writer]
 * @property {Order[]} waiting the orders of the administration key in the mempool
 * @property {boolean} isCandidate the validators are voting on the key as an administration key
 * @property {number} finalHeight
 */

/** The name under which the commands found and join store the administration key. */
export const ADMINISTRATION_KEY = "admin";

const MAX_TEXT = 100_000; // characters of a pasted message
const QUOTE_MARKS = /^[ \t>]+/gm;
const REQUEST = /([a-z0-9.-]{1,48}):\s*((?:\w\s*){52}):((?:\s*[0-9a-f]){128})/g;
const POOL_LIMIT = 1000; // the most that a node lists; orders come first
const ATTEMPTS = 5;

/** @param {string} text */
function isAddress(text) {
  try {
    keyOf(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Returns the address of the key that an order admits or revokes.
 * @param {Order} order
 */
export function addressIn(order) {
  return order.add ?? order.revoke ?? "";
}

/**
 * Returns the order that a pasted text asks for. A writer request, which may be wrapped, quoted or part of a message,
 * admits its key. Only an address by itself revokes one, so repeating an admission never leads to a revocation.
 * @param {string} text @param {string} organisation @param {string} genesis the genesis hash
 * @returns {Promise<Order>}
 */
export async function readOrder(text, organisation, genesis) {
  if (text.length > MAX_TEXT) throw new Error("This text is too long. Paste only the line NAME:ADDRESS:SIGNATURE.");
  const bare = joinValue(text);
  if (isAddress(bare)) return { revoke: bare };
  const lines = new Set([...text.replace(QUOTE_MARKS, "").matchAll(REQUEST)].map(([line]) => joinValue(line)));
  if (lines.size === 0) throw new Error("Paste the writer’s whole line NAME:ADDRESS:SIGNATURE to admit a key, or only its address to revoke it.");
  if (lines.size > 1) throw new Error("This text has several requests. Paste one at a time.");
  const [name, address, signature] = [...lines][0].split(":");
  if (name !== organisation) throw new Error(`This request is for ${name}, and not for ${organisation}.`);
  const isSigned = isAddress(address) && await verifySignatureFast(keyOf(address), requestBytes(genesis, name), fromHex(signature, 64));
  if (!isSigned) throw new Error("This request is damaged, or it was made for another ledger. Ask for a new one.");
  return { add: address, organisation, signature };
}

/**
 * Returns why an order need not be sent, or "" if it has to be. It throws if the order cannot be carried out.
 * @param {Order} order @param {string} organisation @param {Situation} situation
 */
export function whyNeedless(order, organisation, { writer, waiting, isCandidate, finalHeight }) {
  const notFinal = (/** @type {number} */ height) => height > finalHeight ? ", but the validators have not made that final yet." : ".";
  const earlier = waiting.find((other) => addressIn(other) === addressIn(order));
  if (earlier) return `A governance transaction to ${earlier.add ? "admit" : "revoke"} this key is already waiting for the validators.`;
  if (writer && writer.organisation !== organisation) throw new Error(`This key belongs to ${writer.organisation}, and not to ${organisation}.`);
  if (writer?.state === "administrator") throw new Error("This is the administration key, which only a governance vote replaces.");
  if (!writer || writer.state === "proposed") {
    if (order.revoke) throw new Error("This key is not admitted. To admit it, paste the whole line that its holder has sent.");
    if (isCandidate) throw new Error("The validators are voting on this key as an administration key. A writer needs another key.");
    return "";
  }
  if (writer.state === "writer") return order.add ? "This key is already admitted" + notFinal(writer.added) : "";
  if (order.add) throw new Error("This key has been revoked, and a key is admitted only once. Ask its holder for the request of a new key.");
  // The chain would accept a plain revocation of a stolen key, and trust its records again.
  if (writer.stolen_since) return `This key is already revoked, and stays marked as stolen since block ${count(writer.stolen_since)}.`;
  return "This key is already revoked" + notFinal(writer.revoked ?? 0);
}

/**
 * Returns the transactions of an account that are in the mempool.
 * @param {Account} account @returns {Promise<Transaction[]>}
 */
export async function waitingOf({ address, pending }) {
  /** @type {{transactions: {transaction: Transaction}[]}} */
  const { transactions } = pending > 0 ? await get(`/v1/pool?limit=${POOL_LIMIT}`) : { transactions: [] };
  return transactions.map(({ transaction }) => transaction).filter((tx) => tx.from === address);
}

/**
 * Returns the state of a key together with all that an administration key has sent and may still change it. That keeps a
 * revocation from undoing a report of theft: a new order gets the next nonce of the first answer, so only transactions
 * with lower nonces can precede it. Each of those has to be in the mempool that was read, or else in the chain both before
 * and after the key's state was read. If a block moves one between the answers, it asks again.
 * @param {string} key @param {string} administrationKey
 */
async function readKeyState(key, administrationKey) {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    /** @type {Account} */
    const administrator = await get("/v1/accounts/" + administrationKey);
    const waiting = await waitingOf(administrator);
    /** @type {Account} */
    const { writer } = await get("/v1/accounts/" + key);
    const { nonce: nonceAfter } = await get("/v1/accounts/" + administrationKey);
    const inChain = Math.min(administrator.nonce, nonceAfter);
    const inPool = waiting.filter(({ nonce }) => inChain <= nonce && nonce < administrator.next_nonce).length;
    if (inChain + inPool === administrator.next_nonce) return { administrator, writer, waiting: waiting.flatMap((tx) => orderOf(tx) ?? []) };
  }
  throw new Error("Earlier transactions of the administration key are still waiting. Try again when they are final.");
}

/**
 * Asks the node about the key of an order.
 * @param {Order} order @param {string} organisation
 * @returns {Promise<Situation & {administrator: Account}>}
 */
export async function situationOf(order, organisation) {
  /** @type {import("./api.js").Organisations} */
  const { organisations, proposals } = await get("/v1/organisations");
  const administrationKey = organisations.find((o) => o.name === organisation)?.administrator;
  if (!administrationKey) throw new Error(`The validators have removed ${organisation}.`);
  return {
    ...await readKeyState(addressIn(order), administrationKey),
    isCandidate: proposals.some((p) => p.administrator === addressIn(order)),
    finalHeight: settledHeight(await get("/v1/status")),
  };
}

/**
 * Signs an order if the key's present state still calls for it. It returns the transaction, or else why it is needless.
 * @param {Order} order @param {string} organisation @param {import("./keys.js").Key} key @param {string} genesis
 * @returns {Promise<{signed?: string, needless: string}>}
 */
export async function signOrder(order, organisation, key, genesis) {
  const situation = await situationOf(order, organisation);
  const { administrator } = situation;
  if (key.address !== administrator.address) {
    throw new Error(`This is not the administration key of ${organisation}. Nothing was sent. ${exportAdvice(ADMINISTRATION_KEY)}`);
  }
  const needless = whyNeedless(order, organisation, situation);
  if (needless) return { needless };
  confirmRelease(administrator);
  const tx = { amount: 0, data: canonical(order), fee: 0, nonce: administrator.next_nonce, to: REGISTER };
  return { signed: await sign(key, tx, genesis), needless };
}

/**
 * Submits a signed order, and returns the id of its transaction.
 * @param {string} signed @returns {Promise<string>}
 */
export async function submitOrder(signed) {
  try {
    return (await post("/v1/transactions", signed)).id;
  } catch (error) {
    throw new Error(`The governance transaction was not confirmed, because ${/** @type {Error} */ (error).message}. It is safe to try again.`);
  }
}

/**
 * Waits until an order is final, however long the node or the validators are away. It throws if the node has lost it.
 * @param {import("./live.js").Live} live @param {string} id @param {AbortSignal} signal
 */
export async function awaitFinal(live, id, signal) {
  for (;;) {
    signal.throwIfAborted();
    const changed = nextChange(live);
    /** @type {import("./api.js").TxStatus | null} */
    const tx = await get("/v1/transactions/" + id).catch(() => null);
    if (tx?.included?.final) return;
    const isKnown = tx?.included || tx?.pending;
    if (tx && !isKnown && !tx.behind_code) throw new Error("The node has dropped the governance transaction. Check the list of keys, and try again.");
    await changed;
  }
}
