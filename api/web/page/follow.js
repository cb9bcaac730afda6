// Follows transactions until they are settled, and then says so in every view.

import { get } from "./api.js";
import { h, withoutBidi, setText, throttled, update } from "./dom.js";
import { contentOf, reasonOf, unpaidNote } from "./dropped.js";
import { count, plural, short, summary } from "./format.js";

/** @typedef {import("./api.js").TxStatus} TxStatus */

const CONFIRMATIONS = 6; // settle a transaction on a chain without validators
const NAME = "lp2pnode.followed"; // in the storage of the tab

export const STATES = /** @type {Record<string, string>} */ ({
  pending: "is waiting for a block.",
  included: "is on the best chain.",
  replaced: "was replaced by another transaction with the same sender and nonce.",
  expired: "was dropped from the mempool, and is in no block of the best chain.",
  unknown: "is unknown to this node.",
});

/**
 * Reports whether a transaction is unknown to a node that is behind, which therefore may still get it.
 * @param {TxStatus} st
 */
export function mayArrive(st) {
  return st.state === "unknown" && Boolean(st.behind_code);
}

/**
 * Returns how far a transaction is, from 0 to 1, and the names of the three stages. It returns null if the
 * transaction will not get into a block.
 * @param {TxStatus} st @param {boolean} validators whether the chain has them
 */
export function progress(st, validators) {
  const at = st.included;
  if (at === undefined && st.state !== "pending") return null;
  const confirmed = at === undefined ? 0 : Math.min(at.confirmations, CONFIRMATIONS);
  const done = at === undefined
    ? 0.1
    : validators ? (at.final ? 1 : 0.5) : 0.5 + 0.5 * (confirmed - 1) / (CONFIRMATIONS - 1);
  return {
    done,
    stages: [
      "In the mempool",
      at === undefined ? "In a block" : `In block ${count(at.height)}`,
      validators
        ? "Final"
        : confirmed > 0 && done < 1
          ? `${confirmed} of ${CONFIRMATIONS} confirmations`
          : `${CONFIRMATIONS} confirmations`,
    ],
  };
}

/**
 * Returns the outcome of a transaction in a sentence, or "" until it is settled.
 * @param {TxStatus} st @param {boolean} validators
 */
export function outcome(st, validators) {
  const reached = progress(st, validators);
  if (reached !== null && reached.done < 1 || mayArrive(st)) return "";
  const tx = st.transaction;
  const what = tx === undefined ? `Transaction ${short(st.id)}`
    : tx.amount > 0 ? `The payment of ${plural(tx.amount, "coin")}` : `The record “${summary(tx.data)}”`;
  if (reached === null) return `${what} ${STATES[st.state] || st.state}`;
  return `${what} ${validators ? "is final." : `has ${CONFIRMATIONS} confirmations.`}`;
}

/** @returns {string[]} the ids */
function followed() {
  return JSON.parse(sessionStorage.getItem(NAME) || "[]");
}

/**
 * Follows a transaction, also after the page is loaded again.
 * @param {string} id
 */
export function follow(id) {
  sessionStorage.setItem(NAME, JSON.stringify([...new Set([...followed(), id])].slice(-20)));
}

/** @param {string} id */
function unfollow(id) {
  sessionStorage.setItem(NAME, JSON.stringify(followed().filter((x) => x !== id)));
}

/** Reports whether the browser can ask for notifications. It cannot on plain http from another machine. */
function mayAsk() {
  return window.isSecureContext && "Notification" in window && Notification.permission === "default";
}

/** @param {string} text @param {string} id */
function notify(text, id) {
  if (!("Notification" in window) || Notification.permission !== "granted") return;
  try {
    const n = new Notification("lp2pnode", { body: withoutBidi(text), tag: id });
    n.addEventListener("click", () => {
      window.focus();
      location.hash = "#/tx/" + id;
    });
  } catch { /* phones allow it only to service workers: there only the page shows the notice */ }
}

/**
 * Shows a notice in every view with the outcome of the followed transactions. If that outcome changes while its notice
 * is open, the notice goes away, and the transaction is followed again.
 * @param {import("./live.js").Live} live @param {Element} before the notices come after this element
 */
export function watchFollowed(live, before) {
  const notices = h("div", { id: "followed", role: "status" });
  before.after(notices);
  /** @type {Map<string, {text: string, notice: HTMLElement}>} those that a later block or a reorg can make false, by id */
  const revocable = new Map();
  const withdraw = (/** @type {string} */ id) => {
    revocable.get(id)?.notice.remove();
    revocable.delete(id);
  };
  const show = (/** @type {TxStatus} */ st, /** @type {string} */ text) => {
    const close = () => {
      notice.remove();
      revocable.delete(st.id);
    };
    const notice = h("p", { class: st.included ? "valid" : "invalid" },
      text, reasonOf(st), unpaidNote(st, contentOf(st)), " ",
      h("a", { href: "#/tx/" + st.id }, "Show it"),
      " ",
      h("button", { type: "button", class: "small", click: close }, "Close"));
    withdraw(st.id);
    if (!st.included?.final) revocable.set(st.id, { text, notice });
    notices.append(notice);
    notify(text, st.id);
  };
  const check = throttled(500, async () => {
    for (const id of new Set([...followed(), ...revocable.keys()])) {
      /** @type {TxStatus | null} */
      const st = await get("/v1/transactions/" + id).catch(() => null); // the next block asks again
      if (!st) continue;
      contentOf(st); // for a later notice
      const text = outcome(st, live.status?.final !== undefined);
      if (revocable.has(id) && revocable.get(id)?.text !== text) {
        withdraw(id);
        follow(id);
      }
      if (!text || !followed().includes(id)) continue;
      unfollow(id);
      show(st, text);
    }
  });
  for (const kind of ["block", "final", "status"]) live.addEventListener(kind, check);
  check();
}

/**
 * Returns the progress of a transaction as a bar, with a button to follow it, and a function that draws both.
 * @param {string} id
 */
export function tracker(id) {
  const bar = h("div", {});
  const button = h("button", { type: "button", id: "follow", click: () => {
    if (followed().includes(id)) unfollow(id);
    else follow(id);
    drawButtons();
  } });
  const allow = h("button", {
    type: "button", id: "allow",
    click: () => Notification.requestPermission().then(drawButtons),
  }, "Also notify me outside of this page");
  const buttons = h("p", { class: "pager" }, button, allow);
  const element = h("div", { class: "tracker", hidden: true }, bar, buttons);
  const drawButtons = () => {
    const on = followed().includes(id);
    setText(button, on ? "Stop following" : "Tell me when it is settled");
    allow.hidden = !on || !mayAsk();
  };
  const draw = (/** @type {TxStatus} */ st, /** @type {boolean} */ validators) => {
    const reached = progress(st, validators);
    element.hidden = reached === null;
    if (reached === null) return;
    update(bar,
      h("progress", { value: reached.done, "aria-label": "Progress of the transaction" }),
      h("div", { class: "axis" },
        reached.stages.map((text, i) => h("span", { class: reached.done >= i / 2 ? "done" : "" }, text))));
    buttons.hidden = reached.done === 1;
    drawButtons();
  };
  return { element, draw };
}
