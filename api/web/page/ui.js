// Elements that several views use.

import { h, s, setText, update } from "./dom.js";
import { clock, count, short, zone } from "./format.js";

/**
 * Returns a label with its value and an explanation.
 * @param {string} label
 * @param {any} value
 * @param {string} about
 * @param {Record<string, any>} [attributes]
 */
export function fact(label, value, about, attributes = {}) {
  return h("div", { class: "fact", ...attributes },
    h("dt", {}, label),
    h("dd", { class: "value" }, value),
    about && h("dd", { class: "about" }, about));
}

/**
 * Returns a small picture of a hash, to tell hashes apart at a glance. It uses the last bytes, because
 * the first ones are zeros.
 * @param {string} hash @param {number} [size] pixels
 */
export function glyph(hash, size = 20) {
  const number = parseInt(hash.slice(-8), 16) || 0;
  const hue = (number >>> 15) % 360;
  const cells = [];
  for (let i = 0; i < 15; i++) {
    const [x, y] = [Math.floor(i / 5), i % 5];
    if ((number >>> i) % 2 === 0 && (x !== 2 || y % 2 !== 0)) continue; // the middle is never empty
    cells.push(s("rect", { x, y, width: 1.02, height: 1.02 }));
    if (x < 2) cells.push(s("rect", { x: 4 - x, y, width: 1.02, height: 1.02 }));
  }
  const g = s("g", {}, cells);
  /** @type {SVGElement} */ (g).style.fill = `hsl(${Math.round(hue)} 42% var(--glyph))`;
  return s("svg", { class: "glyph", viewBox: "-0.5 -0.5 6 6", width: size, height: size, "aria-hidden": "true" }, g);
}

/** @param {string} hash @param {any} [text] */
export function blockLink(hash, text) {
  return h("a", { class: "hash", href: "#/block/" + hash, title: hash },
    glyph(hash, 16),
    text === undefined ? short(hash) : text);
}

/** @param {string} id */
export function txLink(id) {
  return h("a", { class: "hash", href: "#/tx/" + id, title: id }, short(id));
}

/** @param {string} subject */
export function historyLink(subject) {
  return h("a", { class: "button", href: "#/history/" + encodeURIComponent(subject) }, "History");
}

/** @param {string} address @param {string} [me] the address of this node */
export function accountLink(address, me) {
  if (address === "") return h("span", { class: "quiet" }, "none");
  return h("a", { class: "hash", href: "#/account/" + address, title: address },
    short(address),
    address === me && h("span", { class: "tag" }, "this node"));
}

/**
 * Returns the miner of a block with a link to its account.
 * @param {string} address @param {string[]} name from minerName @param {string} [me] the address of this node
 */
export function minerLink(address, [name, detail], me) {
  if (address === "") return accountLink(address);
  return h("span", { class: "holder" },
    h("a", { href: "#/account/" + address, title: address }, name),
    detail && [" ", h("span", { class: "quiet" }, detail)],
    address === me && name !== "this node" && [" ", h("span", { class: "tag" }, "this node")]);
}

/**
 * Returns a complete hash with a button to copy it.
 * @param {string} text
 */
export function copyable(text) {
  const button = h("button", {
    type: "button", class: "copy", "aria-label": "Copy " + short(text),
    click: async () => {
      try {
        await navigator.clipboard.writeText(text);
      } catch { // browsers forbid it on http from another machine: select the text instead
        const range = document.createRange();
        range.selectNodeContents(code);
        getSelection()?.removeAllRanges();
        getSelection()?.addRange(range);
        return;
      }
      button.textContent = "copied";
      window.setTimeout(() => { button.textContent = "copy"; }, 1500);
    },
  }, "copy");
  const code = h("code", {}, text);
  return h("span", { class: "copyable", "data-key": text }, code, button);
}

/**
 * Reports whether a transaction of the chain has a receipt that others can rely on. Where validators make
 * blocks final, the receipt needs a final block after that of the transaction.
 * @param {{height: number, confirmations: number}} at @param {import("./api.js").Status | null} status
 */
export function hasReceipt(at, status) {
  return at.confirmations > 1 && (!status || !status.final || at.height < status.final.height);
}

/**
 * Returns the mark of a block that validators have made final, or that they have not. On a chain without
 * validators there is none.
 * @param {number} height @param {import("./api.js").Status | null} status
 */
export function finalTag(height, status) {
  if (!status || !status.final) return null;
  return height <= status.final.height ? h("span", { class: "tag", title: "No node reverts this block." }, "final")
    : h("span", { class: "tag side", title: "The validators have not made this block final yet." }, "not final yet");
}

/** @param {number | string} time Unix ms or RFC 3339 */
export function moment(time) {
  return h("time", { datetime: new Date(time).toISOString(), title: zone(time) }, clock(time));
}

/**
 * Returns a time with its zone, for people who may compare it with others.
 * @param {number | string} time Unix ms or RFC 3339
 */
export function zoned(time) {
  return h("span", {}, moment(time), " " + zone(time));
}

/**
 * Returns an error that says what is wrong with a part of the page's address, or with a search.
 * @param {string} text @param {string} wanted
 */
export function notA(text, wanted) {
  return new Error(`“${text.slice(0, 70)}” is not ${wanted}.`);
}

/**
 * Shows a long list in parts. The button for the next part stays where it is, and keeps the focus.
 * @template T
 * @param {number} total
 * @param {(from: number, to: number) => Promise<T[]>} load returns a part
 * @param {(all: T[]) => HTMLElement} draw
 */
export async function pagedList(total, load, draw) {
  const PART = 50;
  /** @type {T[]} */
  const all = [];
  const out = h("div", {});
  const more = /** @type {HTMLButtonElement} */ (h("button", { type: "button", click: () => next() }));
  const next = async () => {
    all.push(...await load(all.length, Math.min(all.length + PART, total)));
    update(out, draw(all));
    setText(more, `Show more (${count(all.length)} of ${count(total)})`);
    more.hidden = all.length >= total;
  };
  await next();
  return h("div", {}, out, more);
}

/**
 * Returns a table. Each cell has the name of its column, so that narrow screens can show rows as cards.
 * @param {string} caption @param {string[]} head @param {any[][]} rows
 */
export function table(caption, head, rows) {
  return h("div", { class: "scroll", tabindex: "0", role: "region", "aria-label": caption },
    h("table", {}, h("caption", { class: "hidden" }, caption),
      h("thead", {}, h("tr", {}, head.map((t) => h("th", { scope: "col" }, t)))),
      h("tbody", {}, rows.map((cells) => h("tr", {}, cells.map((c, i) => h("td", { "data-label": head[i] }, c)))))));
}

/** @param {unknown} error */
export function errorMessage(error) {
  const code = /** @type {{behindCode?: string} | null} */ (error)?.behindCode;
  if (code && error instanceof Error) return h("p", { class: "caution", role: "status", "data-behind": code }, error.message);
  return h("p", { class: "error", role: "alert" }, error instanceof Error ? error.message : String(error));
}

/** @param {string} title @param {string} about @param {...any} children */
export function section(title, about, ...children) {
  return h("section", { class: "card" }, h("h2", {}, title), about && h("p", { class: "about" }, about), children);
}

/**
 * Saves content as a file of the user.
 * @param {string} name
 * @param {Blob | Uint8Array | string} content
 * @param {string} [type] of the content
 */
export function saveAs(name, content, type = "application/octet-stream") {
  const url = URL.createObjectURL(new Blob([/** @type {BlobPart} */ (content)], { type }));
  const a = h("a", { href: url, download: name });
  document.body.append(a);
  a.click();
  a.remove();
  window.setTimeout(() => URL.revokeObjectURL(url), 10_000);
}
