// The node's event stream and status. After a lost connection, the stream resumes after the last event.

import { get, getStatus, Unreachable, urlOf } from "./api.js";
import { readingToken, tokenHeaders } from "./signin.js";
import { streamByEventSource, streamByFetch, streamByWebSocket } from "./stream.js";

/**
 * @typedef {{height: number, hash: string, timestamp: number, difficulty: number, miner: string, tx_count: number,
 *   data?: string}} Head
 */

const KEPT = 500; // headers
const RETRY_MS = 1500;

/**
 * Live emits these events: "block" and "revert" with a header, "transaction" and "peer" with their data,
 * "final" with the last final block, "status" with the node's status, "connection" when the connection is lost
 * or back, and "reset" when the node does not know the last event, or has reached a pin that it lacked.
 */
export class Live extends EventTarget {
  constructor() {
    super();
    this.connected = false;
    this.lostSince = 0; // stays 0 until a connection is lost
    this.whyLost = ""; // who has answered in the node's place
    this.lastID = "";
    /** @type {import("./api.js").Status | null} */
    this.status = null;
    /** @type {import("./api.js").Validators | null} as of the status; null if the chain has none, or the node cannot tell */
    this.validators = null;
    this.attempt = new AbortController(); // ends the current stream
    this.timer = 0;
    /** @type {Head[]} the latest headers of the best chain, ascending, from the first call of loadHeads on */
    this.heads = [];
    /** @type {Promise<void> | null} */
    this.loading = null;
    this.fetching = false; // the request for the headers is under way
  }

  /** Fetches the latest headers, unless there are some. They follow the events from then on. */
  loadHeads() {
    this.loading ??= (async () => {
      /** @type {[string, Head][]} */
      const meanwhile = [];
      const note = (/** @type {Event} */ e) => { meanwhile.push([e.type, /** @type {CustomEvent} */ (e).detail]); };
      for (const kind of ["block", "revert"]) this.addEventListener(kind, note);
      this.fetching = true;
      try {
        this.heads = await get(`/v1/headers?limit=${KEPT}`);
        for (const [kind, head] of meanwhile) this.follow(kind, head);
      } catch (error) {
        this.loading = null;
        throw error;
      } finally {
        this.fetching = false;
        for (const kind of ["block", "revert"]) this.removeEventListener(kind, note);
      }
    })();
    return this.loading;
  }

  /** @param {string} kind @param {Head} head of the block that joined or left the best chain */
  follow(kind, head) {
    const tip = this.heads[this.heads.length - 1];
    if (!tip) return;
    if (kind === "revert" && head.hash === tip.hash) this.heads.pop();
    if (kind === "block" && head.height === tip.height + 1) this.heads.push(head);
    if (this.heads.length > KEPT + 200) this.heads = this.heads.slice(-KEPT);
    // Blocks may come between the response with the headers and the start of the stream.
    if (kind === "block" && head.height > tip.height + 1 && !this.fetching) {
      this.loading = null;
      this.loadHeads().catch(() => {}); // the next block asks again
    }
  }

  /** @param {string} kind @param {any} [detail] */
  emit(kind, detail) {
    this.dispatchEvent(new CustomEvent(kind, { detail }));
  }

  /**
   * Calls f for each event of a kind until the signal ends.
   * @param {string} kind @param {(detail: any) => void} f @param {AbortSignal} signal
   */
  on(kind, f, signal) {
    this.addEventListener(kind, (e) => f(/** @type {CustomEvent} */ (e).detail), { signal });
  }

  /** Follows the node's events for as long as the page is open. */
  async open() {
    document.addEventListener("visibilitychange", () => { if (!document.hidden) this.poll(); });
    for (;;) {
      this.attempt = new AbortController();
      await this.connect(this.attempt.signal).catch(() => this.setConnected(false));
      this.attempt.abort();
      await new Promise((done) => window.setTimeout(done, RETRY_MS));
    }
  }

  /**
   * Follows the events until the stream ends.
   * @param {AbortSignal} signal
   */
  async connect(signal) {
    const url = new URL(urlOf("/v1/events?headers=true"), location.href);
    if (this.lastID !== "") {
      url.searchParams.set("from", this.lastID);
      // A node that is behind would wait for that position, but the page has to show what the node has now.
      const probe = await fetch(url, { method: "HEAD", signal, headers: { ...tokenHeaders(), "Lp2p-Confirm": "no" } });
      if (probe.status === 410) { // another node, or one with other data
        this.lastID = "";
        this.emit("reset");
        url.searchParams.delete("from");
      }
    }
    let started = false;
    const receive = (/** @type {import("./stream.js").Message} */ m) => {
      started = true;
      this.receive(m);
    };
    await streamByWebSocket(url, receive, signal).catch(() => {}); // a browser may forbid it
    if (started) return this.setConnected(false);
    // A WebSocket does not say why it failed.
    const { ok } = await fetch(url, { method: "HEAD", signal, headers: tokenHeaders() });
    if (!ok) return this.setConnected(false);
    if (!document.hidden) await (readingToken() ? streamByFetch : streamByEventSource)(url, receive, signal);
    if (!document.hidden || signal.aborted) return this.setConnected(false);
    this.setConnected(true); // a hidden tab gets only the status, and later what it has missed
    await new Promise((done) => {
      document.addEventListener("visibilitychange", done, { signal });
      signal.addEventListener("abort", done);
    });
  }

  /** @param {import("./stream.js").Message} message */
  receive({ event, id, data }) {
    if (id) this.lastID = id;
    this.setConnected(true);
    if (event === "start") return;
    if (event === "final" && this.status) this.status.final = data;
    if (event === "peer") this.notePeer(data);
    this.follow(event, data);
    this.emit(event, data);
  }

  /**
   * Fetches the status at once if a validator has come or gone, because that changes the margin of the quorum.
   * @param {import("./api.js").Peer} peer
   */
  notePeer({ id, state }) {
    const validator = this.validators?.validators.find((v) => v.address === id);
    if (validator && validator.connected !== (state === "connected")) this.poll();
  }

  /** @param {boolean} now */
  setConnected(now) {
    if (now === this.connected) return;
    this.connected = now;
    this.lostSince = now ? 0 : Date.now();
    this.emit("connection", now);
    if (now) this.poll();
  }

  /** Fetches the status now and every few seconds. */
  async poll() {
    window.clearTimeout(this.timer);
    try {
      const before = this.status;
      this.status = await getStatus();
      const hasReachedPin = before?.pin?.missing && !this.status.pin?.missing; // The page may show the refused branch.
      if (before && before.genesis !== this.status.genesis || hasReachedPin) this.emit("reset");
      if (this.status.final) this.validators = await get("/v1/validators").catch(() => this.validators);
      this.whyLost = "";
      this.emit("status", this.status);
    } catch (error) {
      this.whyLost = error instanceof Unreachable ? error.why : "";
      this.setConnected(false);
      this.attempt.abort(); // a browser does not notice that a silent connection has ended
    }
    window.clearTimeout(this.timer);
    this.timer = window.setTimeout(() => this.poll(), document.hidden ? 30_000 : 3000);
  }
}
