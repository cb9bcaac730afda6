// One line of the view Records: a thing that the user has given, its state, and what can be done with it.

import { fill, h, setText } from "./dom.js";
import { bytes } from "./format.js";

/**
 * @typedef {"working" | "new" | "saving" | "sending" | "recorded" | "receipt" | "failed"} State
 * @typedef {import("./dom.js").Child} Child
 */

/**
 * Returns a button.
 * @param {string} name its class @param {string} text @param {() => unknown} click
 */
export function actionButton(name, text, click) {
  return h("button", { type: "button", class: name, click }, text);
}

export class Row {
  /** @param {string} name @param {string} about its kind and size @param {(row: Row) => void} changed */
  constructor(name, about, changed) {
    this.name = name;
    this.changed = changed;
    /** @type {State} */
    this.state = "working";
    this.ended = new AbortController(); // when the user removes the row
    this.job = new AbortController(); // of the current work
    /** @type {(() => void) | null} what Cancel goes back to; without it, Cancel removes the row */
    this.undo = null;
    /** @type {(() => Promise<void>) | null} set while the row offers to record */
    this.record = null;
    /** @type {import("./verdict.js").Demands["content"]} what a receipt is compared with */
    this.content = null;
    this.spare = true; // see pairing.js, also for the next field
    this.drop = 0;
    this.isStranded = false; // its record is behind a missing nonce, so the end of an outage does not complete it
    this.sorted = false; // its first work has ended
    this.about = h("span", { class: "quiet" }, about);
    this.close = actionButton("small close", "Cancel", () => this.cancel());
    this.words = h("p", { class: "said", role: "status" });
    this.delay = h("p", { class: "delay", role: "status" }); // takes the place of words while the row is sending
    this.bar = /** @type {HTMLProgressElement} */ (h("progress", { "aria-label": "Progress of " + name }));
    this.amount = h("span", { class: "quiet", "aria-hidden": "true" });
    this.meter = h("p", { class: "meter" }, this.bar, this.amount);
    this.actions = h("div", { class: "actions" });
    this.notes = h("div", {});
    this.more = h("div", {});
    this.verdicts = h("div", { class: "verdicts" });
    this.element = h("li", { class: "item", tabindex: "-1", "aria-label": name },
      h("div", { class: "head" }, h("h2", {}, name), this.about, this.close),
      this.verdicts, h("div", { class: "body" }, this.delay, this.words, this.meter, this.notes, this.actions, this.more));
    this.say("working", "Waiting…");
  }

  get removed() {
    return this.ended.signal.aborted;
  }

  /**
   * Shows a state. If that removes the control with the focus, the focus stays in the row.
   * @param {State} state @param {Child | Child[]} words @param {...Child} actions
   */
  say(state, words, ...actions) {
    const focused = [this.actions, this.more, this.close].some((e) => e.contains(document.activeElement));
    const waited = document.activeElement === this.element;
    [this.state, this.element.dataset.state, this.record] = [state, state, null];
    this.sorted ||= state !== "working";
    fill(this.words, words);
    fill(this.actions, actions);
    fill(this.more);
    this.meter.hidden = state !== "working" && state !== "sending";
    this.bar.removeAttribute("value");
    setText(this.amount, "");
    this.close.hidden = state === "sending";
    setText(this.close, state === "working" || state === "saving" ? "Cancel" : "Remove");
    this.close.setAttribute("aria-label", `${this.close.textContent} ${this.name}`);
    // A key that is held down must not press the next button, unless that only saves a file.
    if (focused || waited) (/** @type {HTMLElement | null} */ (this.actions.querySelector(".save")) ?? this.element).focus();
    this.changed(this);
  }

  /**
   * Shows that work has begun, and returns a function for its progress. That throws after the user has cancelled.
   * @param {string} words @param {number} [total] bytes
   */
  work(words, total = 0) {
    const { signal } = this.job;
    if (signal.aborted) throw signal.reason;
    this.say("working", words);
    let drawn = 0;
    return (/** @type {number} */ done) => {
      if (signal.aborted) throw signal.reason;
      if (total === 0 || Date.now() - drawn < 100) return;
      [drawn, this.bar.value] = [Date.now(), done / total];
      setText(this.amount, `${bytes(done)} of ${bytes(total)}`);
    };
  }

  /**
   * Runs a job, and shows why it has failed, with a button to try again.
   * @param {(signal: AbortSignal) => Promise<unknown>} job @param {(() => void) | null} [undo]
   */
  async run(job, undo = null) {
    if (this.removed) return;
    this.job.abort();
    [this.job, this.undo] = [new AbortController(), undo];
    const { signal } = this.job;
    try {
      await job(signal);
    } catch (error) {
      if (signal.aborted) return;
      const { message } = /** @type {Error} */ (error);
      this.say("failed", message.charAt(0).toUpperCase() + message.slice(1),
        !(error instanceof Unreadable) && actionButton("again", "Try again", () => this.run(job, undo)));
    }
  }

  cancel() {
    this.job.abort();
    if (this.undo && (this.state === "working" || this.state === "saving")) return this.undo();
    this.remove();
  }

  remove() {
    this.job.abort();
    this.ended.abort();
    this.changed(this);
  }
}

/** A file or folder cannot be used until the user gives it again. */
export class Unreadable extends Error {
  /** @param {string} name @param {unknown} cause */
  constructor(name, cause) {
    super(`Cannot read ${name}: ` + (cause instanceof DOMException
      ? "it has changed, or the browser may not open it. Choose it again. If it is a folder, drop it on its own."
      : /** @type {Error} */ (cause).message));
  }
}

export const CHANGED = new Error("it changed while the page read it. Choose it again.");
