// What the page's node knows about the name of an archive or a log, and about its branches (protocol §9.7).

import { get } from "./api.js";
import { toHex, utf8 } from "./bytes.js";
import { batchOf, recordOf } from "./format.js";
import { portableSha256 } from "./sha256.js";

/**
 * @typedef {{id: string, from: string, height: number, index: number, organisation?: string}} Place of a transaction
 * @typedef {Place & {data: string, hash: string, batch: import("./format.js").Batch}} Placed a batch in the chain
 * @typedef {import("./standing.js").BatchName} BatchName
 */

const PAGE = 100;
const MOST_PAGES = 100; // of a key's mentions of one hash
const OVERTAKING = 1000; // entries of a key's history by which a batch may come before the one that it follows

/** A batch is on record twice. */
class Repeated extends Error {}

const hashOf = (/** @type {string} */ data) => toHex(portableSha256(utf8(data)));

/** @param {Place} at @param {string} data @returns {Placed | null} */
function place(at, data) {
  const batch = batchOf(data);
  return batch ? { ...at, data, hash: hashOf(data), batch } : null;
}

/**
 * Returns the transactions of a key that record or mention a hash, the earliest first.
 * @param {string} from @param {string} hash @returns {AsyncGenerator<Place & {data: string}>}
 */
async function* mentions(from, hash) {
  for (let [pages, after] = [0, ""]; pages < MOST_PAGES; pages++) {
    /** @type {(Place & {data: string})[]} */
    const page = await get(`/v1/records/${hash}?limit=${PAGE}&from=${from}${after}`);
    yield* page.filter((m) => m.from === from);
    if (page.length < PAGE) return;
    after = `&after=${page[PAGE - 1].height}:${page[PAGE - 1].index}`;
  }
  throw new Error(`too many other records mention the hash ${hash}`);
}

/**
 * Returns the records of a batch by a key, and the batches by which that key continues it.
 * @param {string} from @param {string} hash
 */
async function* around(from, hash) {
  for await (const m of mentions(from, hash)) {
    const b = place(m, m.data);
    if (b && (b.hash === hash || b.batch.previous === hash)) yield b;
  }
}

/**
 * Returns the first batch by which a key continues one. That is null if the node has none, or if the key was stolen at
 * that time.
 * @param {string} from @param {string} hash
 */
async function nextBatch(from, hash) {
  for await (const b of around(from, hash)) {
    if (b.hash === hash) continue;
    const { writer } = b.organisation ? await get("/v1/accounts/" + from) : { writer: null };
    return writer?.state === "stolen" && writer.stolen_since <= b.height ? null : b;
  }
  return null;
}

/**
 * Returns the batches that follow a batch of a log.
 * @param {import("./protocol.js").Transaction} batch @param {number} most @returns {Promise<import("./standing.js").Later>}
 */
export async function laterBatches({ data, from }, most) {
  /** @type {Placed[]} */
  const batches = [];
  try {
    while (batches.length < most) {
      const next = await nextBatch(from, batches.at(-1)?.hash ?? hashOf(data));
      if (!next) break;
      batches.push(next);
    }
  } catch (error) {
    return { batches, failure: /** @type {Error} */ (error).message };
  }
  return { batches };
}

/** A batch, and what was read of its key's history before it. */
class Past {
  /** @param {Placed} at */
  constructor(at) {
    this.at = at;
    /** @type {(Placed | null)[]} the latest first */
    this.earlier = [];
    /** @type {string | undefined} of the entries before those */
    this.cursor = `${at.height}:${at.index}`;
  }

  /** @param {Placed} at */
  moveTo(at) {
    const i = this.earlier.findIndex((b) => b?.id === at.id);
    [this.at, this.earlier] = [at, i < 0 ? [] : this.earlier.slice(i + 1)];
    if (i < 0) this.cursor = `${at.height}:${at.index}`;
  }

  /**
   * Returns the index of the first entry that fits among the n before the batch, or -1.
   * @param {number} n @param {(b: Placed) => unknown} fits
   */
  async find(n, fits) {
    const { from } = this.at;
    for (let i = 0; i < n; i++) {
      while (i === this.earlier.length) {
        if (!this.cursor) return -1;
        /** @type {{entries: (Place & {transaction?: import("./protocol.js").Transaction})[], next?: string}} */
        const { entries, next } = await get(`/v1/accounts/${from}/history?before=${this.cursor}&limit=${PAGE}`);
        this.earlier.push(...entries.map((e) => e.transaction?.from === from ? place({ ...e, from }, e.transaction.data) : null));
        this.cursor = next;
      }
      const b = this.earlier[i];
      if (b && fits(b)) return i;
    }
    return -1;
  }

  /** Goes back as long as the batch before is near, and no other one continues it. */
  async readHistory() {
    while (this.at.batch.previous) {
      const { previous } = this.at.batch;
      const i = await this.find(PAGE, (b) => b.hash === previous && b.batch.lines);
      const before = this.earlier[i];
      if (!before || await this.find(i + 1 + OVERTAKING, (b) => b.batch.previous === previous) >= 0) return;
      this.moveTo(before);
    }
  }
}

/**
 * Returns the batch before one, and the first that continues that.
 * @param {Placed} at
 */
async function stepBack({ from, batch: { previous = "", after = 0 } }) {
  let [before, next] = /** @type {(Placed | undefined)[]} */ ([]);
  let overtook = false;
  for await (const b of around(from, previous)) {
    if (b.hash === previous) before ??= b;
    else if (!next) [next, overtook] = [b, !before];
    if (next && before) break;
  }
  if (!before?.batch.lines || !next) throw new Error(`the node does not have the batch that ends with line ${after}`);
  return { before, next, overtook };
}

/**
 * Follows a log back to its first batch, which it returns. It notes an earlier branch in lineage.
 * @param {Placed} at @param {import("./standing.js").Lineage} lineage @param {boolean} exact it reads no history
 */
async function trace(at, lineage, exact) {
  for (const past = new Past(at); at.batch.previous; at = past.at) {
    if (!exact) await past.readHistory();
    if (past.at !== at) continue;
    const { before, next, overtook } = await stepBack(at);
    const line = (next.batch.after ?? 0) + 1;
    if (next.hash !== at.hash) lineage.fork = { id: next.id, line };
    else if (next.id !== at.id && !exact) throw new Repeated();
    past.moveTo(before);
    if (overtook && next.hash === at.hash && await past.find(OVERTAKING, (b) => b.id === next.id) < 0) {
      throw new Error(`the key has recorded line ${line} long before the lines that it follows, so it can replace it unnoticed`);
    }
  }
  if (exact) return at;
  for await (const b of around(at.from, at.hash)) {
    if (b.id === at.id) return at;
    if (b.hash === at.hash) break;
  }
  throw new Repeated();
}

/**
 * Returns the first line of a batch if the batch before has a shorter form of it, or else 0.
 * @param {Placed} at
 */
async function repeatedLine({ from, batch: { previous, after = 0 } }) {
  if (!previous) return 0;
  for await (const { hash, batch } of around(from, previous)) {
    if (hash === previous) return (batch.after ?? 0) + (batch.lines ?? 0) > after ? after + 1 : 0;
  }
  return 0;
}

/**
 * Returns the name with one subject that a key has given to a batch, or null.
 * @param {Placed} first @param {string} subject @returns {Promise<BatchName | null>}
 */
async function nameOf({ from, organisation, data, batch }, subject) {
  const names = [];
  for (let after = ""; after !== undefined;) {
    /** @type {import("./api.js").RecordPage} */
    const page = await get("/v1/records?" + new URLSearchParams({ subject, from: organisation ?? from, limit: String(PAGE), after }));
    for (const r of page.records) {
      const named = batchOf(r.text ?? "");
      if (named && !named.previous && !r.withdrawal && r.standing.status !== "stolen") names.push(r);
    }
    after = /** @type {string} */ (page.next);
  }
  const fits = names.map((r) => r.from === from && r.text === data);
  const i = batch.files ? fits.lastIndexOf(true) : fits.indexOf(true); // a folder can return to an earlier state
  return i < 0 ? null : { subject, number: i + 1, of: names.length, id: names[i].id, timestamp: names[i].timestamp, standing: names[i].standing };
}

/**
 * Returns the names of the batch in a record, and the fork of its log. It returns nothing for any other record.
 * @param {Place} record @param {string} data of its transaction @param {string} [behind] why the node may lack a name
 */
export async function lineageOf(record, data, behind) {
  const last = place(record, data);
  if (!last) return undefined;
  /** @type {import("./standing.js").Lineage} */
  const lineage = { names: [], behind };
  try {
    lineage.repeatedLine = await repeatedLine(last);
    const first = !last.batch.previous ? last
      : await trace(last, lineage, false).catch((error) => error instanceof Repeated ? trace(last, lineage, true) : Promise.reject(error));
    const subjects = new Set();
    for await (const m of mentions(first.from, first.batch.root)) {
      const { subject, text, withdrawn } = recordOf(m.data);
      if (subject && text === first.data && !withdrawn) subjects.add(subject);
    }
    for (const subject of subjects) {
      const name = await nameOf({ ...first, organisation: record.organisation }, subject);
      if (name) lineage.names.push(name);
    }
  } catch (error) {
    lineage.failure = /** @type {Error} */ (error).message;
  }
  return lineage;
}
