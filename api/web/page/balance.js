// How the entries of an account's history change its balance (protocol §5 and §12.2).

/** @typedef {import("./api.js").HistoryEntry} HistoryEntry */

/**
 * Returns the coins that an entry adds to the balance of an account. A loss is negative.
 * @param {HistoryEntry} entry @param {string} address
 */
export function changeOf({ transaction: tx, reward = 0 }, address) {
  if (!tx) return reward;
  const received = (tx.to || tx.from) === address ? tx.amount : 0;
  const spent = tx.from === address ? tx.amount + tx.fee : 0;
  return received - spent;
}

/**
 * Returns the rows with the balance after each entry. The node reports only the balance after the whole block.
 * @param {(HistoryEntry | {payout: number})[]} rows the latest first @param {string} address
 */
export function withRunningBalance(rows, address) {
  /** @type {Map<number, number>} by height, the coins of the later entries of a block */
  const later = new Map();
  return rows.map((row) => {
    if ("payout" in row || row.balance === undefined) return row;
    const coins = later.get(row.height) ?? 0;
    later.set(row.height, coins + changeOf(row, address));
    return { ...row, balance: row.balance - coins };
  });
}

/**
 * Returns the entries with the payouts between them. On a chain with stake, the system account pays out unbonded coins and
 * rewards for evidence without an entry, so a payout is the part of a new balance that no entry explains.
 * @param {HistoryEntry[]} entries the latest first @param {string} address
 * @param {{before?: number, after?: number}} known the balances before and after all the entries
 * @returns {(HistoryEntry | {payout: number})[]}
 */
export function withPayouts(entries, address, { before, after }) {
  /** @type {Map<number, HistoryEntry[]>} */
  const blocks = new Map();
  for (const e of [...entries].reverse()) blocks.set(e.height, [...blocks.get(e.height) ?? [], e]);
  /** @type {(HistoryEntry | {payout: number})[]} */
  const rows = [];
  let balance = before;
  /** @type {(next: number | undefined, explained: number) => void} */
  const advanceTo = (next, explained) => {
    if (next === undefined) return;
    const payout = balance === undefined ? 0 : next - balance - explained;
    if (payout !== 0) rows.push({ payout });
    balance = next;
  };
  for (const block of blocks.values()) {
    advanceTo(block[0].balance, block.reduce((sum, e) => sum + changeOf(e, address), 0));
    rows.push(...block);
  }
  advanceTo(after, 0);
  return rows.reverse();
}
