// The view Chain: all blocks of the best chain, in pages.

import { get } from "./api.js";
import { fill, h, throttled, update } from "./dom.js";
import { ago, count, plural, rough } from "./format.js";
import { ifMined, traits } from "./traits.js";
import { accountLink, blockLink, finalTag, moment } from "./ui.js";

const PAGE = 25;

/** @typedef {import("./protocol.js").Header} Header */

/** @type {import("./main.js").View} */
export async function show(app, main, args, signal) {
  const { live } = app;
  const from = args[0] === undefined ? null : Number(args[0]);
  const rows = h("tbody", {});
  const nav = h("nav", { class: "pager", "aria-label": "Pages of blocks" });
  fill(main,
    h("h1", { tabindex: "-1" }, "Chain"),
    h("p", { class: "about" },
      "Each block contains the hash of the block before it. "
        + "Nobody can change an old block without changing all blocks after it. ",
      !traits.byTurns && [h("a", { href: "#/mine" }, "Try it yourself"), ". "],
      "The newest is on top."),
    nav,
    h("div", { class: "scroll", tabindex: "0", role: "region", "aria-label": "Blocks" },
      h("table", { id: "blocks" },
        h("caption", { class: "hidden" }, "Blocks of the best chain, the newest first"),
        h("thead", {},
          h("tr", {},
            ["Height", "Hash", ifMined("Found", "Time"), "Transactions",
              ...ifMined(["Difficulty", "Miner"], ["Producer"]), "Note"].map((t) =>
              h("th", { scope: "col" }, t)))),
        rows)));

  /** @type {Header[]} */
  let page = [];
  let tip = 0;
  const draw = () => {
    const top = page.length > 0 ? page[page.length - 1].height : 0;
    const low = page.length > 0 ? page[0].height : 0;
    update(rows, page.slice().reverse().map((b) => blockRow(b, live.status)));
    const pageLink = (/** @type {string} */ text, /** @type {number | null} */ to, /** @type {boolean} */ on) =>
      on
        ? h("a", { href: to === null ? "#/chain" : "#/chain/" + to, class: "button" }, text)
        : h("span", { class: "button off", "aria-disabled": "true" }, text);
    update(nav,
      pageLink("Newest", null, from !== null),
      pageLink("Newer", top + PAGE >= tip ? null : top + PAGE, from !== null && top < tip),
      pageLink("Older", Math.max(low - 1, 0), low > 0),
      pageLink("First", Math.min(PAGE - 1, tip), low > 0),
      h("span", { class: "quiet" },
        page.length > 0 ? `${count(low)} to ${count(top)} of ${count(tip)}` : "there is no block of this height"));
  };
  const load = async () => {
    const query = from === null
      ? `limit=${PAGE}`
      : `from=${Math.max(0, from - PAGE + 1)}&limit=${Math.min(PAGE, from + 1)}`;
    page = await get("/v1/headers?" + query, signal);
    tip = Math.max(live.status ? live.status.height : 0,
      from === null && page.length > 0 ? page[page.length - 1].height : 0);
    draw();
  };
  await load();
  const redraw = throttled(250, () => { if (!signal.aborted) draw(); });
  live.on("block", (b) => {
    tip = Math.max(tip, b.height);
    if (from !== null || page.length > 0 && b.height <= page[page.length - 1].height) return;
    page = [...page, b].slice(-PAGE);
    redraw();
  }, signal);
  live.on("final", redraw, signal);
  live.on("revert", (b) => {
    if (from !== null) return;
    page = page.filter((x) => x.hash !== b.hash);
    redraw();
  }, signal);
}

/**
 * Returns the row of a block.
 * @param {Header} b @param {import("./api.js").Status | null} status
 */
function blockRow(b, status) {
  return h("tr", { "data-key": b.hash },
    h("td", { "data-label": "Height" },
      h("a", { href: "#/block/" + b.hash, class: "number" }, count(b.height)),
      finalTag(b.height, status)),
    h("td", { "data-label": "Hash" }, blockLink(b.hash)),
    h("td", { "data-label": ifMined("Found", "Time") }, h("span", { title: ago(b.timestamp) }, moment(b.timestamp))),
    h("td", { "data-label": "Transactions" },
      b.tx_count === 0 ? h("span", { class: "quiet" }, "none") : plural(b.tx_count, "transaction")),
    !traits.byTurns && h("td", { "data-label": "Difficulty" }, rough(b.difficulty)),
    h("td", { "data-label": ifMined("Miner", "Producer") }, accountLink(b.miner, status?.miner)),
    h("td", { "data-label": "Note", class: "note" }, b.data));
}
