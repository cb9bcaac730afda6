// Questions about records that the view Records asks its node.

import { get, getBytes, Problem } from "./api.js";
import { toHex, utf8 } from "./bytes.js";
import { sameName } from "./content.js";
import { recordOf } from "./format.js";
import { portableSha256 } from "./sha256.js";

/**
 * @typedef {import("./api.js").RecordEntry} RecordEntry
 * @typedef {import("./live.js").Live} Live
 */

const CONFIRMATIONS = 6; // settle a block on a chain without validators
const LONGEST_WAIT_MS = 3000; // a node that is away sends no event
const SHORTEST_WAIT_MS = 100; // validators may make hundreds of blocks a second

/** @param {import("./api.js").Status} status */
export function settledHeight(status) {
  if (status.pin?.missing) return 0;
  return status.final?.height ?? status.height - CONFIRMATIONS + 1;
}

/**
 * Waits until the node's answers may have changed.
 * @param {Live} live @returns {Promise<void>}
 */
export function nextChange(live) {
  const end = new AbortController();
  /** @type {Promise<void>} */
  const pause = new Promise((done) => { setTimeout(done, SHORTEST_WAIT_MS); });
  return new Promise((done) => {
    const wake = () => {
      end.abort();
      done(pause);
    };
    for (const kind of ["block", "final"]) live.on(kind, wake, end.signal);
    setTimeout(wake, LONGEST_WAIT_MS);
  });
}

/**
 * Returns the first record of a query that fits, and why the node may be out of date.
 * @param {Record<string, string>} query @param {(r: RecordEntry) => boolean} fits
 * @returns {Promise<{record?: RecordEntry, behind?: string, code?: string}>}
 */
export async function firstRecord(query, fits) {
  /** @type {import("./api.js").RecordPage} */
  const { records, next, behind, behind_code: code } = await get("/v1/records?" + new URLSearchParams(query));
  const record = records.find(fits);
  return record || !next ? { record, behind, code } : firstRecord({ ...query, after: next }, fits);
}

/**
 * Returns a key's record of a file or a short text. If data has a subject, it returns the last record of the issuer
 * about that subject, if the key has signed it.
 * @param {string} data @param {string} from @param {string} [organisation]
 */
export async function ownRecord(data, from, organisation) {
  const { subject, file } = recordOf(data);
  if (subject) {
    const last = await firstRecord({ subject, from: organisation ?? from, order: "newest" }, (r) => r.standing.status !== "stolen");
    return last.record?.from === from ? last : { behind: last.behind };
  }
  return firstRecord({ sha256: file?.sha256 ?? toHex(portableSha256(utf8(data))), from }, (r) => r.from === from && !r.subject
    && (file ? r.file?.size === file.size && sameName(r.file.name, file.name) : r.text === data));
}

/**
 * Waits for the receipt of a transaction. On a chain with validators, it has their certificate.
 * @param {Live} live @param {string} id @param {AbortSignal} signal
 */
export async function awaitReceipt(live, id, signal) {
  for (;;) {
    const changed = nextChange(live);
    try {
      return new Blob([await getBytes(`/v1/transactions/${id}/receipt${live.status?.final ? "?final=true" : ""}`)]);
    } catch (error) {
      const mayCome = error instanceof Problem && (error.status === 409 || error.behindCode !== "");
      if (!mayCome) throw error;
    }
    await changed;
    if (signal.aborted) throw signal.reason;
  }
}
