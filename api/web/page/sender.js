// Gets each record of the browser's key into the chain exactly once, as the Sender of package client does. A record has
// its nonce in the outbox before it is sent, and gets another only after a settled block has used that nonce.

import { get, post, Problem, Unreachable } from "./api.js";
import { toHex, utf8 } from "./bytes.js";
import { canonical } from "./canonical.js";
import { bytes, count, recordOf } from "./format.js";
import { sign, sizeOf } from "./keys.js";
import { nextChange, ownRecord, settledHeight } from "./lookup.js";
import { withEntries } from "./outbox.js";
import { portableSha256 } from "./sha256.js";
import { confirmRelease, howToFill } from "./stranded.js";

/**
 * @typedef {import("./outbox.js").Order} Order
 * @typedef {import("./outbox.js").Entry} Entry
 * @typedef {import("./api.js").Account} Account
 * @typedef {{id: string, data: string, nonce: number}} Earlier a transaction of the key that the node has
 * @typedef {{id: string, order: Order, entry?: Entry, raw?: string}} Placed without an entry, the node had it already
 * @typedef {(words: string, isStranded?: boolean) => void} Report a stranded record waits for its user
 */

const MAX_FEE_PER_BYTE = 10;
const TRANSACTION_BYTES = 300; // without its data
const BEHIND_GAP = "No block can take it yet, because an earlier transaction of your key is missing.";

/** The node cannot tell yet whether an earlier record still holds. */
class Held extends Error {}

/**
 * Reports whether the same request may succeed later.
 * @param {unknown} error
 */
function mayPass(error) {
  if (!(error instanceof Problem)) return error instanceof Unreachable || error instanceof Held;
  return error.status === 409 ? error.rule === "nonce" : ![400, 404, 413, 422].includes(error.status);
}

/**
 * Returns an order with a new ticket.
 * @param {Omit<Order, "ticket">} order @returns {Order}
 */
export function newOrder(order) {
  return { ...order, ticket: toHex(crypto.getRandomValues(new Uint8Array(16))) };
}

/**
 * Returns the transaction that already records data, if there is one. Of those about a subject, only the last counts.
 * @template {{data: string, nonce: number}} T
 * @param {string} data @param {T[]} known
 */
function reusable(data, known) {
  const { subject } = recordOf(data);
  if (!subject) return known.find((tx) => tx.data === data);
  const last = known.filter((tx) => recordOf(tx.data).subject === subject).sort((a, b) => b.nonce - a.nonce)[0];
  return last?.data === data ? last : undefined;
}

export class Sender {
  /** @param {import("./main.js").App} app @param {import("./keys.js").Key} key */
  constructor({ live, params }, key) {
    this.live = live;
    this.params = params;
    this.key = key;
    this.genesis = live.status?.genesis ?? "";
    this.account = `${this.genesis}:${key.address}`;
  }

  /** Returns the orders whose end no page has seen. */
  unfinished() {
    return withEntries(this.account, (entries) => entries.filter((e) => e.ended === undefined));
  }

  /**
   * Notes that an order needs nothing more.
   * @param {Order} order
   */
  end({ ticket }) {
    return withEntries(this.account, (entries, box) => {
      for (const e of entries) if (e.ticket === ticket) box.put({ ...e, ended: Date.now() });
    });
  }

  /**
   * Repeats a step after each change of the node, until it has a result or fails for good.
   * @template T
   * @param {Report} report @param {() => Promise<T | undefined>} step @returns {Promise<T>}
   */
  async until(report, step) {
    for (;;) {
      const changed = nextChange(this.live);
      try {
        const result = await step();
        if (result !== undefined) return result;
      } catch (error) {
        if (!mayPass(error)) throw error;
        report(`Waiting, because ${/** @type {Error} */ (error).message}. The page tries again, and records nothing twice.`);
      }
      await changed;
    }
  }

  /**
   * Decides which transaction records an order. From then on, the order cannot be taken back.
   * @param {Order} order @param {Report} report
   * @param {() => boolean} [commit] is called at that moment, and returns false to cancel
   * @param {number} [lost] the nonce that the order has lost
   * @returns {Promise<Placed>}
   */
  async place(order, report, commit = () => true, lost = -1) {
    const [size, limit] = [sizeOf(order.data), this.params.max_data_bytes];
    if (size > limit) throw new Error(`The record has ${bytes(size)}, but this chain allows at most ${bytes(limit)}.`);
    canonical([order.data, order.fee ?? 0]); // it throws for what cannot be signed, which must get no nonce
    /** @type {Entry | Earlier | null} */
    const chosen = await this.until(report, async () => {
      const askedAt = Date.now();
      /** @type {Account} */
      const account = await get("/v1/accounts/" + this.key.address); // first: what the search then misses has a later nonce
      confirmRelease(account);
      const pool = await get(`/v1/pool?limit=${order.once && account.pending > 0 ? 1000 : 0}&size=${size + TRANSACTION_BYTES}`);
      const known = order.once ? await this.search(order.data, account, pool.transactions) : [];
      if (this.live.status?.ended && !reusable(order.data, known)) throw new Error("The ledger has ended, so it takes no more records.");
      const fee = order.fee ?? Math.min(pool.min_fee, MAX_FEE_PER_BYTE * (size + TRANSACTION_BYTES));
      return await withEntries(this.account, (entries, box) => {
        if (!commit()) return null;
        const own = entries.find((e) => e.ticket === order.ticket && e.nonce !== lost);
        // A recovery has given up the nonce of an entry that had ended before the node's answer.
        const isGivenUp = (/** @type {Entry} */ e) => e.nonce >= account.nonce && e !== own && (e.ended ?? askedAt) < askedAt;
        for (const e of entries.filter(isGivenUp)) box.delete(e.ticket);
        const open = entries.filter((e) => e.nonce >= account.nonce && !isGivenUp(e));
        const found = own ?? (order.once ? reusable(order.data, [...open, ...known]) : undefined);
        if (found && found !== own) box.delete(order.ticket);
        if (found) return found;
        let nonce = account.next_nonce;
        for (const e of open) if (e.nonce === nonce) nonce++;
        const entry = { ...order, account: this.account, nonce, fee };
        box.put(entry);
        return entry;
      });
    });
    if (chosen === null) throw new DOMException("cancelled", "AbortError");
    return "id" in chosen ? { id: chosen.id, order } : this.placed(chosen);
  }

  /**
   * Returns the transactions of the key in pool and chain that may record data already.
   * @param {string} data @param {Account} account @param {{id: string, transaction: import("./api.js").Transaction}[]} pool
   * @returns {Promise<Earlier[]>}
   */
  async search(data, account, pool) {
    const pending = pool.filter(({ transaction: tx }) => tx.from === account.address && tx.to === "")
      .map(({ id, transaction: tx }) => ({ id, data: tx.data, nonce: tx.nonce }));
    const { record, behind, code } = await ownRecord(data, account.address, account.organisation);
    if (!record) return pending;
    const { transaction: tx } = await get("/v1/transactions/" + record.id);
    if (!tx) throw new Held("the node’s chain has changed during a search");
    const isSame = !record.subject || tx.data === data;
    const mayCatchUp = behind && code !== "remembered_unreachable"; // remembered peers may have left for good
    if (record.subject && isSame && mayCatchUp) throw new Held(`the node cannot tell whether your earlier record still holds: ${behind}`);
    return [...pending, { id: record.id, data: isSame ? data : tx.data, nonce: tx.nonce }];
  }

  /** @param {Entry} entry @returns {Promise<Placed & {raw: string}>} */
  async placed(entry) {
    const raw = await sign(this.key, { amount: 0, data: entry.data, fee: entry.fee, nonce: entry.nonce, to: "" }, this.genesis);
    return { id: toHex(portableSha256(utf8(raw))), order: entry, entry, raw };
  }

  /**
   * Sends a transaction, and returns it when it is settled. If another program has used its nonce, it returns another.
   * @param {Placed} placed @param {Report} report @returns {Promise<Placed>}
   */
  async settle(placed, report) {
    let takenAt = Infinity; // a height at which another transaction had the nonce
    const settled = await this.until(report, async () => {
      /** @type {import("./api.js").Status} */
      const status = await get("/v1/status"); // first: the later answers hold for its settled blocks
      /** @type {Account} */
      const account = await get("/v1/accounts/" + this.key.address);
      /** @type {import("./api.js").TxStatus} */
      const { included, pending } = await get("/v1/transactions/" + placed.id);
      const taken = !included && !pending && placed.entry !== undefined && account.nonce > placed.entry.nonce;
      if (taken && takenAt <= settledHeight(status)) return false;
      takenAt = taken ? Math.min(takenAt, (await get("/v1/status")).height) : Infinity;
      if (included && included.height <= settledHeight(status)) return true;
      if (!included && !pending && !placed.entry) return false;
      if (!included && !taken && (!pending || pending.waiting)) await this.submit(placed, account);
      if (included) report(`It is in block ${count(included.height)}, which is not ${status.final ? "final" : "settled"} yet.`);
      else if (pending?.waiting) report(`${BEHIND_GAP} ${howToFill(true, pending.dropped)}`, true);
      else report("It is waiting for a block.");
      return undefined;
    });
    return settled ? placed : this.settle(await this.place(placed.order, report, undefined, placed.entry?.nonce), report);
  }

  /**
   * Submits a transaction. If the node lacks an earlier nonce, which a closed tab may have, it submits that one too.
   * @param {Placed} placed @param {Account} account
   */
  async submit({ entry, raw }, account) {
    if (!entry || !raw) return;
    try {
      await post("/v1/transactions", raw);
    } catch (error) {
      if (!mayPass(error)) await withEntries(this.account, (_, box) => { box.delete(entry.ticket); });
      throw error;
    } finally {
      const gap = account.next_nonce < entry.nonce && await withEntries(this.account, (all) => all.find((e) => e.nonce === account.next_nonce));
      if (gap) await post("/v1/transactions", (await this.placed(gap)).raw).catch(() => {}); // its own tab reports why
    }
  }
}
