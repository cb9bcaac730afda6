// The view Chain: all blocks of the best chain, in pages.

import { get } from "./api.js";
import { fill, h, refresher, update, whileUnused } from "./dom.js";
import { ago, count, plural, rough } from "./format.js";
import { minerName, nodeNames, watchNodes } from "./names.js";
import { ifMined, traits } from "./traits.js";
import { blockLink, finalTag, minerLink, moment } from "./ui.js";

const ROWS = 25;

/** @typedef {import("./protocol.js").Header} Header */

/**
 * Groups blocks into the steps that people see. Under rules 2, the producer of a block with an odd height adds an empty
 * one at once (protocol §12.13), and the two are one step.
 * @param {Header[]} blocks ascending @param {boolean} paired whether rules 2 are in force
 */
export function stepsOf(blocks, paired) {
  /** @type {Header[][]} */
  const steps = [];
  blocks.forEach((b, i) => {
    const isSecondHalf = paired && b.height % 2 === 0 && b.tx_count === 0 && b.miner === blocks[i - 1]?.miner;
    if (isSecondHalf) steps[steps.length - 1].push(b);
    else steps.push([b]);
  });
  return steps;
}

/**
 * Returns the query for the headers of a page. A page of pairs ends with a whole one, and genesis joins the first page.
 * @param {number | null} top the highest block, or null for the tip @param {number} size @param {boolean} paired
 */
function pageQuery(top, size, paired) {
  if (top === null) return `limit=${size}`;
  const last = paired ? top + top % 2 : top;
  const first = paired && last <= size ? 0 : Math.max(0, last - size + 1);
  return `from=${first}&limit=${last - first + 1}`;
}

/** @type {import("./main.js").View} */
export async function show(app, main, args, signal) {
  const { live } = app;
  const from = args[0] === undefined ? null : Number(args[0]);
  const paired = (live.status?.rules ?? 1) > 1;
  const size = paired ? 2 * ROWS : ROWS;
  const rows = h("tbody", {});
  const nav = h("nav", { class: "pager", "aria-label": "Pages of blocks" });
  fill(main,
    h("h1", { tabindex: "-1" }, "Chain"),
    h("p", { class: "about" },
      "Each block contains the hash of the block before it. "
        + "Nobody can change an old block without changing all blocks after it. ",
      !traits.byTurns && [h("a", { href: "#/mine" }, "Try it yourself"), ". "],
      paired && "Validators make blocks in pairs, and each pair has one row. ",
      "The newest is on top.",
      traits.byTurns && [" ", h("a", { href: "#/forks" }, "Forks"), " shows the blocks that did not become final."]),
    nav,
    h("div", { class: "scroll", tabindex: "0", role: "region", "aria-label": "Blocks" },
      h("table", { id: "blocks", class: traits.byTurns && "steady" },
        h("caption", { class: "hidden" }, "Blocks of the best chain, the newest first"),
        h("thead", {},
          h("tr", {},
            ["Height", "Hash", ifMined("Found", "Time"), "Transactions",
              ...ifMined(["Difficulty", "Miner", "Note"], ["Producer"])].map((t) =>
              h("th", { scope: "col" }, t)))),
        rows)));

  /** @type {Header[]} */
  let page = [];
  let tip = 0;
  let names = nodeNames([]);
  const draw = () => {
    const top = page.length > 0 ? page[page.length - 1].height : 0;
    const low = page.length > 0 ? page[0].height : 0;
    update(rows, stepsOf(page, paired).reverse().map((step) => stepRow(step, live.status, names)));
    const pageLink = (/** @type {string} */ text, /** @type {number | null} */ to, /** @type {boolean} */ on) =>
      on
        ? h("a", { href: to === null ? "#/chain" : "#/chain/" + to, class: "button" }, text)
        : h("span", { class: "button off", "aria-disabled": "true" }, text);
    update(nav,
      pageLink("Newest", null, from !== null),
      pageLink("Newer", top + size >= tip ? null : top + size, from !== null && top < tip),
      pageLink("Older", Math.max(low - 1, 0), low > 0),
      pageLink("First", Math.min(size - 1, tip), low > 0),
      h("span", { class: "quiet" },
        page.length > 0 ? `${count(low)} to ${count(top)} of ${count(tip)}` : "this node has no block of this height yet"));
  };
  const show = traits.byTurns ? whileUnused(rows) : (/** @type {() => void} */ change) => change();
  const load = async () => {
    page = await get("/v1/headers?" + pageQuery(from, size, paired), signal);
    const beginsWithHalf = paired && page[0]?.height > 0 && page[0].height % 2 === 0; // the next page has the whole pair
    if (beginsWithHalf) page.shift();
    tip = Math.max(live.status ? live.status.height : 0,
      from === null && page.length > 0 ? page[page.length - 1].height : 0);
    show(draw);
  };
  await Promise.all([load(), watchNodes(live, signal, (nodes) => {
    names = nodeNames(nodes);
    show(draw);
  })]);
  const refresh = refresher(ifMined(250, 1000), signal, async () => from === null ? load() : show(draw));
  live.on("block", (b) => { tip = Math.max(tip, b.height); }, signal);
  for (const kind of ["block", "revert", "final"]) live.on(kind, refresh, signal);
}

/**
 * Returns the row of a block, or of a pair.
 * @param {Header[]} step @param {import("./api.js").Status | null} status @param {import("./names.js").Names} names
 */
function stepRow([b, second], status, names) {
  const link = (/** @type {Header} */ { hash, height }) => h("a", { href: "#/block/" + hash, class: "number" }, count(height));
  // A mined chain has a column for the text.
  const miner = minerName(traits.byTurns ? b : { miner: b.miner }, names);
  return h("tr", { "data-key": b.hash },
    h("td", { "data-label": "Height" }, link(b), second && ["–", link(second)], finalTag(b.height, status)),
    h("td", { "data-label": "Hash" }, blockLink(b.hash)),
    h("td", { "data-label": ifMined("Found", "Time") }, h("span", { title: ago(b.timestamp) }, moment(b.timestamp))),
    h("td", { "data-label": "Transactions" },
      b.tx_count === 0 ? h("span", { class: "quiet" }, "none") : plural(b.tx_count, "transaction")),
    !traits.byTurns && h("td", { "data-label": "Difficulty" }, rough(b.difficulty)),
    h("td", { "data-label": ifMined("Miner", "Producer") }, minerLink(b.miner, miner, status?.miner)),
    !traits.byTurns && h("td", { "data-label": "Note", class: "note" }, b.data));
}
