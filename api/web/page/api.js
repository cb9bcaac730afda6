// Requests to the node's API, and the types of its JSON.

import { askForToken, followLink, tokenHeaders } from "./signin.js";

/**
 * @typedef {{agent: string, chain_id: string, genesis: string, height: number, tip: string, tip_timestamp: number,
 *   difficulty: number, work: string, peer_id: string, addresses: string[], peers: number, synced: boolean,
 *   sync_target?: number, sync_waiting?: string, mining: boolean, mining_paused?: string, miner?: string,
 *   hashrate: number, pool: number, time_offset_ms: number, started: string, final?: Cursor, duplicate?: string,
 *   time_warning?: string, writes_paused?: string, disk_free?: number, problems?: Check[], warnings?: Check[],
 *   cut_off?: string, cut_off_code?: string, rules?: number, data_dir?: string, resting?: boolean,
 *   waiting_votes?: Check[], members_only?: boolean, owner?: string, store?: StoreUsage, notes?: Check[],
 *   recoveries?: string[], ended?: Cursor & {timestamp: number}, votes?: Vote[], shares_genesis?: boolean,
 *   pin?: Cursor & {missing?: boolean, refused_peers?: {id: string, height: number}[]},
 *   blocks_topic?: TopicCounts, container_address?: boolean, fetching_certificates?: boolean}} Status
 * @typedef {{accept: number, reject: number, last_rejection?: {rule: string, peer: string, agent?: string, at: string},
 *   dropped?: number, dropped_after_relay?: number, last_drop?: {reason: string, at: string}}} TopicCounts
 * @typedef {{kind: string, goal: string, detail: string, waiting?: boolean, decided_at?: number, organisation?: string,
 *   validator?: string, power?: number, administrator?: string, voters: string[], fix?: string}} Vote
 *   one with decided_at has passed in a block that is not final yet
 * @typedef {{bytes: number, growth_per_day: number, days_left?: number, growth_unknown?: boolean,
 *   organisations?: {name: string, share: number}[]}} StoreUsage
 * @typedef {{name: string, detail: string, fix?: string, code?: string}} Check
 * @typedef {{block_interval_ms: number, chain_id: string, consensus: string, halving_interval: number,
 *   initial_difficulty: number, max_block_bytes: number, max_data_bytes: number, retarget_window: number,
 *   reward: number, timestamp: number, allocations: Record<string, number>,
 *   organisations?: Record<string, string>, validators?: Record<string, number>}} Params
 * @typedef {{origin: string, peer?: string}} Source
 * @typedef {{height: number, hash: string, parent: string, work: string, difficulty: number, timestamp: number,
 *   miner: string, data?: string, tx_count: number, seen: string, source: Source, best: boolean}} BlockInfo
 * @typedef {{height: number, hash: string}} Cursor
 * @typedef {{height: number, block: string, index: number}} Location
 * @typedef {{tip: Cursor, length: number, work: string, blocks?: BlockInfo[]}} Branch
 * @typedef {{id: string, was: Location, state: string, now?: Location}} RevertedTransaction
 * @typedef {{id: string, was: Location, state: string, timestamp: number, reverted_at: string, transaction: Transaction}} RevertedEntry
 * @typedef {{transactions: RevertedEntry[], complete: boolean}} Reverted
 * @typedef {{number: number, at: string, source: Source, fork: Cursor, fork_work: string, old: Branch, new: Branch,
 *   transactions?: RevertedTransaction[]}} Reorg
 * @typedef {{id: string, state: string, since: string, reason?: string, detail?: string, address?: string,
 *   direction?: string, transport?: string, agent?: string, height: number, tip?: string, work?: string,
 *   latency_ms?: number, mesh?: boolean, paused_until?: string, pause_reason?: string, found_by?: string, seen_by_mdns?: boolean,
 *   events?: {event: string, reason: string, detail?: string, at: string, times: number}[]}} Peer
 * @typedef {import("./protocol.js").Transaction} Transaction
 * @typedef {{id: string, state: string, pending?: {position: number, waiting: boolean, dropped?: string},
 *   included?: {block: string, height: number, index: number, confirmations: number, final?: boolean},
 *   replaced_by?: string, detail?: string, transaction?: Transaction, behind_code?: string}} TxStatus
 * @typedef {Location & {kind: string, timestamp: number, balance?: number, reward?: number, id?: string,
 *   transaction?: Transaction, organisation?: string}} HistoryEntry
 * @typedef {Location & {id: string, from: string, timestamp: number, settled: boolean, subject?: string, text?: string,
 *   file?: import("./format.js").RecordedFile, withdrawal?: boolean, organisation?: string,
 *   standing: import("./standing.js").Standing}} RecordEntry
 * @typedef {{records: RecordEntry[], next?: string, height: number, behind?: string, behind_code?: string}} RecordPage
 * @typedef {{address: string, power: number, own?: boolean, name?: string, connected: boolean, last_vote?: string,
 *   missing?: string, contradicts?: boolean, conflicting_blocks?: string, organisation?: string,
 *   disconnected?: string}} Validator
 * @typedef {{consensus: string, final: Cursor, decision: number, round: number, validators: Validator[],
 *   silent?: string, conflict?: string, decided?: Vote[]}} Validators
 * @typedef {{address: string, balance: number, nonce: number, next_nonce: number, pending: number,
 *   organisation?: string, writer?: Writer, pending_debit?: number, stranded_amount?: number, dropped?: string}} Account
 * @typedef {{organisation: string, state: string, added: number, revoked?: number, stolen_since?: number}} Writer
 * @typedef {{name: string, administrator?: string}} Organisation a removed one has no administrator
 * @typedef {{voter: string, organisation: string, administrator?: string}} Proposal
 * @typedef {{organisations: Organisation[], proposals: Proposal[], decided?: Vote[]}} Organisations
 */

/** What the page says in place of a denial by a node that is behind. */
export const NOT_YET = "This node does not have it yet. It may be behind its network, so it cannot say whether it exists.";

/** An error response of the node (RFC 9457). */
export class Problem extends Error {
  /** @param {number} status @param {any} body */
  constructor(status, body) {
    super((body && body.detail) || (body && body.title) || `the node answered with status ${status}`);
    this.status = status;
    this.rule = (body && body.rule) || "";
    this.code = (body && body.code) || "";
    /** why the node cannot deny what it has not found, or "" */
    this.behindCode = (status === 404 && body?.behind_code) || "";
    this.detail = this.message;
    if (this.behindCode) this.message = NOT_YET;
  }
}

/** The node does not answer, or something else answers in its place. */
export class Unreachable extends Error {
  /** @param {string} [why] */
  constructor(why = "") {
    super("the node does not answer" + (why && ": " + why));
    this.why = why;
  }
}

const MAX_PAUSE_MS = 300_000; // that a proxy can ask for

/** The pause that a proxy has asked for with the header Retry-After. */
let pause = { until: 0, why: "" };

const SKEW_MS = 5000; // a smaller difference of the clocks may be the delay of a response
let skew = 0;

/** Returns the time by the node's clock in Unix ms, which matters if the browser's clock is wrong. */
export function nodeTime() {
  return Date.now() + skew;
}

/** @param {Response} response @param {string} type */
function hasType(response, type) {
  return response.headers.get("Content-Type")?.split(";")[0].trim() === type;
}

/**
 * Returns the node's problem, or who has answered in its place. Gateways send problems too, so a status that they use
 * says nothing about what was asked.
 * @param {Response} response @param {boolean} submits the node itself may limit the request
 */
async function errorOf(response, submits) {
  const { status, headers } = response;
  const body = hasType(response, "application/problem+json") ? await response.json().catch(() => null) : null;
  const isProblem = body?.status === status;
  const away = [502, 503, 504].includes(status) || status === 429 && !(submits && isProblem);
  if (isProblem && !away) return new Problem(status, body);
  if (status === 401) return new Unreachable("its proxy answers 401 Unauthorized, so load the page again and sign in");
  if (status === 403) return new Unreachable("its proxy answers 403 Forbidden, so ask its operator for access");
  if (status === 431) return new Problem(status, { status, detail: "the request is too long: a node takes at most 16 KiB in the URL and the headers" });
  if (!away) return new Unreachable(`another server answers in its place, with status ${status}`);
  if (isProblem && body.code === "pin_missing") return Object.assign(new Unreachable(body.detail), { message: body.detail });
  if (isProblem && status === 503) return new Unreachable(`status 503, ${body.detail ?? body.title}`);
  const after = headers.get("Retry-After") ?? "";
  const ms = /^\d+$/.test(after) ? 1000 * Number(after) : Date.parse(after) - (Date.parse(headers.get("Date") ?? "") || Date.now());
  const why = isProblem && body.code === "busy" ? "it is busy with large requests" : `its proxy answers with status ${status}`;
  if (ms > 0) pause = { until: Date.now() + Math.min(ms, MAX_PAUSE_MS), why: why + ", and asks to wait" };
  return new Unreachable(why);
}

/**
 * Waits for modules that the page loads later. A browser does not ask again for one that did not arrive, so the page
 * then loads itself again when the node is back.
 * @template T
 * @param {EventTarget} live @param {Promise<T>} importing
 */
export function loaded(live, importing) {
  return importing.catch(() => {
    live.addEventListener("status", () => location.reload());
    throw new Unreachable();
  });
}

/**
 * Returns the URL of a path of the node. A proxy may serve the node below a path of its own.
 * @param {string} path begins with a slash
 */
export function urlOf(path) {
  return "." + path;
}

/**
 * Is fetch with this browser's token. If the node demands another, the page asks for it, and the promise stays pending.
 * @param {string} path of the node
 * @param {RequestInit} [options]
 */
export async function fetchNode(path, options = {}) {
  const signingIn = followLink();
  if (signingIn) await signingIn;
  const response = await fetch(urlOf(path), { ...options, headers: { ...options.headers, ...tokenHeaders() } });
  if (response.status !== 401 || !hasType(response, "application/problem+json")) return response;
  const problem = await response.clone().json().catch(() => null);
  return ["token_needed", "token_invalid"].includes(problem?.code) ? askForToken() : response;
}

// The rule by which a transfer ends, as in the node's package transfer.
const SILENCE_MS = 30_000; // longer than there, because a browser holds back bytes until a block of TLS or gzip is complete
const GRACE_MS = 120_000;
const MS_PER_BYTE = 2; // at the floor

/**
 * Receives the whole body of a response. Before each piece, it says how long that may take.
 * @param {Response} response @param {(ms: number) => void} allow
 */
async function receiveWhole(response, allow) {
  if (response.body === null) return response;
  const reader = response.body.getReader();
  const pieces = [];
  const began = performance.now();
  let size = 0;
  for (;;) {
    allow(Math.min(SILENCE_MS, began + GRACE_MS + size * MS_PER_BYTE - performance.now()));
    const { done, value } = await reader.read();
    if (done) break;
    pieces.push(value);
    size += value.length;
  }
  const whole = new Uint8Array(size);
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
  }
  return new Response(size > 0 ? whole : null, { status: response.status, headers: response.headers });
}

/**
 * Sends a request and returns the result of read.
 * @template T
 * @param {string} path @param {(response: Response) => Promise<T>} read @param {RequestInit} [options]
 */
async function request(path, read, options = {}) {
  if (Date.now() < pause.until) throw new Unreachable(pause.why);
  const { signal } = options;
  const end = new AbortController();
  const abort = () => end.abort();
  let timer = 0;
  const allow = (/** @type {number} */ ms) => {
    clearTimeout(timer);
    timer = setTimeout(abort, ms);
  };
  // A page cannot see an upload advance, so that gets its time at the floor. An action of the lab takes a minute.
  allow(options.method ? GRACE_MS + MS_PER_BYTE * new Blob([/** @type {BlobPart} */ (options.body ?? "")]).size : 30_000);
  if (signal) signal.addEventListener("abort", abort);
  try {
    const response = await receiveWhole(await fetchNode(path, { ...options, signal: end.signal }), allow);
    if (response.ok && hasType(response, "application/json")) return await read(response);
    throw await errorOf(response, options.method === "POST");
  } catch (error) {
    if (error instanceof Problem || error instanceof Unreachable || signal && signal.aborted) throw error;
    throw new Unreachable();
  } finally {
    clearTimeout(timer);
    if (signal) signal.removeEventListener("abort", abort);
  }
}

/**
 * Returns the JSON at a path.
 * @param {string} path
 * @param {AbortSignal} [signal]
 * @returns {Promise<any>}
 */
export async function get(path, signal) {
  return request(path, (response) => response.json(), signal ? { signal } : {});
}

/**
 * Returns the node's status, and notes its clock.
 * @returns {Promise<Status>}
 */
export async function getStatus() {
  const asked = Date.now();
  return request("/v1/status", (response) => {
    const date = Date.parse(response.headers.get("Date") ?? "");
    const isOff = date < asked - SKEW_MS || date > Date.now() + SKEW_MS;
    skew = isOff ? date - Date.now() : 0;
    return response.json();
  });
}

/**
 * Returns the unchanged bytes at a path.
 * @param {string} path
 */
export async function getBytes(path) {
  return new Uint8Array(await request(path, (response) => response.arrayBuffer()));
}

/**
 * Sends canonical JSON and returns the response.
 * @param {string} path
 * @param {string} body
 * @returns {Promise<any>}
 */
export async function post(path, body) {
  return request(path,
    (response) => response.json(),
    { method: "POST", headers: { "Content-Type": "application/json" }, body });
}
