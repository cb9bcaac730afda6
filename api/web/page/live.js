// The node's event stream and status. After a lost connection, the stream resumes after the last event.

import { get } from "./api.js";

/**
 * @typedef {{height: number, hash: string, timestamp: number, difficulty: number, miner: string, tx_count: number}}
 *   Head
 */

const KEPT = 500; // headers

/**
 * Live emits these events: "block" and "revert" with a header, "transaction" and "peer" with their data,
 * "final" with the last final block, "status" with the node's status, "connection" when the connection is lost
 * or back, and "reset" when the node does not know the last event.
 */
export class Live extends EventTarget {
  constructor() {
    super();
    this.connected = false;
    this.lostSince = 0;
    this.lastID = "";
    /** @type {import("./api.js").Status | null} */
    this.status = null;
    /** @type {EventSource | null} */
    this.source = null;
    this.timer = 0;
    /** @type {Head[]} the latest headers of the best chain, ascending, from the first call of loadHeads on */
    this.heads = [];
    /** @type {Promise<void> | null} */
    this.loading = null;
  }

  /** Fetches the latest headers, unless there are some. They follow the events from then on. */
  loadHeads() {
    this.loading ??= (async () => {
      /** @type {[string, Head][]} */
      const meanwhile = [];
      const note = (/** @type {Event} */ e) => { meanwhile.push([e.type, /** @type {CustomEvent} */ (e).detail]); };
      for (const kind of ["block", "revert"]) this.addEventListener(kind, note);
      try {
        this.heads = await get(`/v1/headers?limit=${KEPT}`);
        for (const [kind, head] of meanwhile) this.follow(kind, head);
      } catch (error) {
        this.loading = null;
        throw error;
      } finally {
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

  open() {
    if (this.source) this.source.close();
    const from = this.lastID === "" ? "" : "&from=" + encodeURIComponent(this.lastID);
    const source = new EventSource("/v1/events?headers=true" + from);
    this.source = source;
    for (const kind of ["start", "block", "revert", "transaction", "peer", "final"]) {
      source.addEventListener(kind, (e) => {
        if (e.lastEventId !== "") this.lastID = e.lastEventId;
        this.setConnected(true);
        if (kind === "start") return;
        const data = JSON.parse(e.data);
        if (kind === "final" && this.status) this.status.final = data;
        this.follow(kind, data);
        this.emit(kind, data);
      });
    }
    source.addEventListener("open", () => this.setConnected(true));
    source.addEventListener("error", () => {
      this.setConnected(false);
      // The browser does not reconnect after an error response.
      if (source.readyState === EventSource.CLOSED) this.reopen();
    });
  }

  reopen() {
    window.setTimeout(async () => {
      const response = await fetch(`/v1/events?headers=true&from=${encodeURIComponent(this.lastID || "genesis")}`, {
        method: "HEAD",
      }).catch(() => null);
      if (response && response.status === 410) { // another node, or one with other data
        this.lastID = "";
        this.emit("reset");
      }
      this.open();
    }, 1500);
  }

  /** @param {boolean} now */
  setConnected(now) {
    if (now === this.connected && (now || this.lostSince !== 0)) return;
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
      this.status = /** @type {import("./api.js").Status} */ (await get("/v1/status"));
      if (before && before.genesis !== this.status.genesis) this.emit("reset");
      if (!this.connected && this.source && this.source.readyState === EventSource.CLOSED) this.open();
      this.emit("status", this.status);
    } catch {
      this.setConnected(false);
    }
    window.clearTimeout(this.timer);
    this.timer = window.setTimeout(() => this.poll(), document.hidden ? 30_000 : 3000);
  }
}
