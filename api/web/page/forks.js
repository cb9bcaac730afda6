// The view Forks: the tree of all known blocks near the tip, now or earlier, and the latest
// reorgs.

import { get } from "./api.js";
import { fill, h, refresher, s, setText, throttled, update } from "./dom.js";
import { clock, count, duration, origin, plural, rough } from "./format.js";
import { minerName, nodeLabel, nodeNames, watchNodes } from "./names.js";
import { blocksNearTip } from "./neartip.js";
import { describe, transactionMove, transactionSummary } from "./reorg.js";
import { branches, followedTip, layOut, seenBy } from "./tree.js";
import { ifMined, traits } from "./traits.js";
import { blockLink, finalTag, section, txLink } from "./ui.js";

/** @typedef {import("./api.js").BlockInfo} BlockInfo */
/** @typedef {import("./api.js").Reorg} Reorg */
/** @typedef {import("./names.js").Names} Names */

const DEPTH = 30;
const LANE = 22;

/**
 * The arguments are the highest height of the tree, and the number of a reorg to which the view scrolls.
 * @type {import("./main.js").View}
 */
export async function show(app, main, args, signal) {
  const { live } = app;
  const to = args[0] === undefined ? null : Number(args[0]);
  const drawing = s("svg", { class: "tree", "aria-hidden": "true" });
  const list = h("ol", { class: "tree-rows", "aria-label": "Blocks near the tip, the highest first" });
  const slider = /** @type {HTMLInputElement} */ (h("input", {
    type: "range", id: "when", min: 0, max: 0, value: 0,
    input: () => { pinned = slider.value !== slider.max; draw(); },
  }));
  const when = h("output", { for: "when", class: "value" });
  const branchList = h("ul", { class: "branches" });
  const reorgs = h("div", { class: "reorgs" });
  const nav = h("nav", { class: "pager", "aria-label": "Heights" });
  fill(main,
    h("h1", { tabindex: "-1" }, "Forks"),
    h("p", { class: "about" },
      ifMined("Two miners can find a block at the same time", "A validator can miss the block before its turn")
        + `, which gives two branches. Every node follows the branch with the most ${ifMined("work", "blocks")}`
        + (live.status?.final ? " among those that contain the last final block, " : ", ")
        + "and the transactions of the other one return to the mempool if they are still valid. "
        + "This page shows all blocks that this node has received, including those of side branches."),
    h("div", { class: "forkgrid" },
      h("div", {},
        h("div", { class: "card treebox" }, drawing, list),
        h("div", { class: "card" },
          h("div", { class: "slider" }, h("label", { for: "when" }, "Time"), slider, when, nav),
          branchList)),
      section("Reorgs", "When this node switched to another branch, and why. The latest is on top.", reorgs)));

  /** @type {BlockInfo[]} */
  let blocks = [];
  /** @type {number[]} */
  let times = [];
  let highest = Infinity; // the highest height that was read near the tip
  let pinned = false; // the slider is not at its end
  let drawn = "";
  let names = nodeNames([]);
  /** @type {Reorg[]} */
  let latestReorgs = [];

  const draw = () => {
    const at = pinned ? times[Number(slider.value)] : Infinity;
    const then = seenBy(blocks, at);
    const isWorkDecisive = pinned && !live.status?.final;
    const now = isWorkDecisive ? undefined : followedTip(blocks, latestReorgs, at)?.hash;
    const listsTip = to === null || to >= (live.status?.height ?? 0);
    const rows = layOut(then, now).map((r) => ({ ...r, tip: r.tip && listsTip }));
    const ends = branches(then, now);
    const compared = ends.filter((b) => b.tip.best || b.tip.height < highest);
    setText(when, pinned ? clock(at) : "now");
    slider.setAttribute("aria-valuetext", pinned ? `${clock(at)}, ${plural(then.length, "block")}` : "now");
    const key = rows.map((r) => r.block.hash + r.lane + r.best).join()
      + (live.status?.final ? live.status.final.height : "");
    update(branchList,
      ends.map((b) =>
        h("li", { class: b.best ? "best" : "side" },
          blockLink(b.tip.hash, count(b.tip.height)),
          traits.byTurns ? h("span", {}, b.best ? " is the best chain" : " is a side branch") : h("span", {},
            " work ",
            h("b", {}, rough(Number(b.tip.work))),
            standing(b, compared, to !== null || !compared.includes(b))),
          !compared.includes(b) && h("span", {}, " that may go on above this height"))));
    if (key === drawn) return;
    drawn = key;
    update(list, rows.map((r) => blockItem(r, live.status, names)));
    drawLines(drawing, list, rows);
  };
  const redraw = () => {
    drawn = "";
    draw();
  };

  const load = async () => {
    if (to === null) ({ blocks, highest } = await blocksNearTip(live.status?.height ?? 0, DEPTH, signal));
    else blocks = await get(`/v1/forks?depth=${DEPTH}&to=${to}`, signal);
    times = [...new Set(blocks.map((b) => Date.parse(b.seen)))].sort((a, b) => a - b);
    const was = pinned ? times.findIndex((t) => t >= Number(slider.dataset.at)) : times.length - 1;
    slider.max = String(Math.max(0, times.length - 1));
    slider.value = String(pinned && was >= 0 ? was : times.length - 1);
    slider.dataset.at = String(times[Number(slider.value)]);
    const heights = blocks.map((b) => b.height);
    const [low, high] = [Math.min(...heights), Math.max(...heights)];
    update(nav,
      low > 0 && h("a", { class: "button", href: "#/forks/" + (low - 1) }, "Older heights"),
      to !== null && h("a", { class: "button", href: "#/forks" }, "The tip"),
      h("span", { class: "quiet" },
        `Heights ${count(low)} to ${count(high)}, over ${duration(times[times.length - 1] - times[0])}`));
    draw();
  };
  slider.addEventListener("input", () => { slider.dataset.at = String(times[Number(slider.value)]); });

  const listReorgs = reorgList(reorgs, (id) => nodeLabel(id, names), live, signal);
  const drawReorgs = async () => { latestReorgs = await listReorgs(); };
  await Promise.all([load(), watchNodes(live, signal, (nodes) => {
    names = nodeNames(nodes);
    redraw();
  })]);
  await drawReorgs();
  const asked = [...reorgs.children].find((e) => e.getAttribute("data-number") === args[1]);
  asked?.setAttribute("open", "");
  asked?.setAttribute("data-target", "");
  const reload = throttled(ifMined(400, 1000), () => { if (!signal.aborted) load().catch(() => {}); });
  live.on("block", reload, signal);
  live.on("final", reload, signal);
  live.on("revert", () => { reload(); window.setTimeout(() => drawReorgs().catch(() => {}), 300); }, signal);
  // There are no events for blocks of side branches.
  const timer = window.setInterval(() => { if (!document.hidden) reload(); }, 2000);
  const watch = new ResizeObserver(redraw);
  watch.observe(main);
  signal.addEventListener("abort", () => {
    window.clearInterval(timer);
    watch.disconnect();
  });
}

/**
 * Returns the words that follow the work of a branch. A side branch can have more work only where validators or a pin have decided.
 * @param {{best: boolean, behind: bigint}} branch @param {{behind: bigint}[]} all
 * @param {boolean} isCut whether the branches may go on above the listed heights, so that their work cannot be compared
 */
export function standing({ best, behind }, all, isCut) {
  if (isCut) return best ? ", on the best chain" : ", on a side branch";
  if (best && all.some((other) => other.behind < 0n)) {
    return traits.validators ? ": the validators’ votes make this the best chain" : ": this is the best chain, although another has more";
  }
  if (best) return ", the most: this is the best chain";
  if (behind < 0n) return `, ${rough(Number(-behind))} hashes more, but ${traits.validators ? "votes count more than work" : "the node does not follow it"}`;
  return `, ${rough(Number(behind))} hashes behind`;
}

/**
 * Draws the tree beside the list of its blocks.
 * @param {SVGElement} drawing @param {HTMLElement} list @param {import("./tree.js").Row[]} rows
 */
function drawLines(drawing, list, rows) {
  const items = /** @type {HTMLElement[]} */ ([...list.children]);
  const y = items.map((e) => e.offsetTop + e.offsetHeight / 2);
  const x = (/** @type {number} */ lane) => 14 + lane * LANE;
  const at = new Map(rows.map((r, i) => [r.block.hash, i]));
  const width = x(Math.max(0, ...rows.map((r) => r.lane))) + 14;
  list.style.setProperty("--lanes", width + "px");
  drawing.setAttribute("width", String(width));
  drawing.setAttribute("height", String(list.offsetHeight));
  const edges = rows.map((r, i) => {
    const p = at.get(r.block.parent);
    const end = p === undefined ? list.offsetHeight : y[p];
    const to = p === undefined ? x(r.lane) : x(rows[p].lane);
    const d = to === x(r.lane)
      ? `M${x(r.lane)} ${y[i]}V${end}`
      : `M${x(r.lane)} ${y[i]}V${Math.max(y[i], end - 34)}C${x(r.lane)} ${end - 8} ${to} ${end - 26} ${to} ${end}`;
    return s("path", { d, class: r.best ? "best" : "side" });
  });
  fill(drawing, edges,
    rows.map((r, i) =>
      s("circle", {
        cx: x(r.lane), cy: y[i],
        r: r.tip ? 7 : 5,
        class: (r.best ? "best" : "side") + (r.tip ? " tip" : ""),
      })));
}

/**
 * Returns a block of the list.
 * @param {import("./tree.js").Row} r @param {import("./api.js").Status | null} status @param {Names} names
 */
function blockItem(r, status, names) {
  const miner = minerName(r.block, names).join(" ");
  return h("li", { "data-key": r.block.hash, class: r.best ? "best" : "side", "data-hash": r.block.hash },
    h("span", { class: "what" },
      blockLink(r.block.hash, h("b", {}, count(r.block.height))),
      r.tip && h("span", { class: "tag" }, "tip"),
      r.best && finalTag(r.block.height, status),
      !r.best && h("span", { class: "tag side" }, "side branch"),
      r.block.tx_count > 0 && h("span", { class: "quiet" }, plural(r.block.tx_count, "tx", "txs"))),
    h("span", { class: "who" },
      [clock(r.block.seen).slice(11), miner && "by " + miner, origin(r.block.source, (id) => nodeLabel(id, names))]
        .filter((x) => x)
        .join(", ")));
}

/**
 * Returns a function that draws the latest reorgs into an element, and returns them.
 * @param {HTMLElement} reorgs @param {(id: string) => string} label names a peer
 * @param {import("./live.js").Live} live @param {AbortSignal} signal
 */
function reorgList(reorgs, label, live, signal) {
  /** @type {Map<number, HTMLElement>} those that are shown, which may be open */
  const shownReorgs = new Map();
  return async () => {
    /** @type {Reorg[]} */
    const all = await get("/v1/reorgs?limit=20", signal);
    if (all.length === 0) {
      fill(reorgs,
        h("p", { class: "quiet" }, `None yet. They are rare if blocks spread much faster than ${ifMined("miners find", "validators make")} them.`));
      return all;
    }
    for (const [i, r] of all.entries()) {
      if (!shownReorgs.has(r.number)) shownReorgs.set(r.number, await reorgDetails(r, i === 0, label, live, signal));
    }
    const wanted = all.map((r) => /** @type {HTMLElement} */ (shownReorgs.get(r.number)));
    if (wanted.some((e, i) => e !== reorgs.children[i])) fill(reorgs, wanted);
    return all;
  };
}

/**
 * Returns links to the blocks of a branch. The node lists only the last ones of a long branch.
 * @param {import("./api.js").Branch} branch
 */
function branchLinks({ length, blocks = [] }) {
  return [
    length > blocks.length && h("span", { class: "quiet" }, `${plural(length - blocks.length, "earlier block")}, then`),
    ...blocks.map((b) => blockLink(b.hash, count(b.height))),
  ];
}

/**
 * Returns one reorg. Its details are fetched when they are opened, and follow its transactions while they are open.
 * @param {Reorg} r
 * @param {boolean} open
 * @param {(id: string) => string} label names a peer
 * @param {import("./live.js").Live} live @param {AbortSignal} signal
 */
async function reorgDetails(r, open, label, live, signal) {
  const body = h("div", {});
  let isStale = true;
  let mayMove = false; // A reverted transaction is in no block, so its state can change at any time.
  const read = async () => {
    isStale = false;
    /** @type {Reorg} */
    const full = await get("/v1/reorgs/" + r.number, signal).catch((error) => {
      isStale = true;
      throw error;
    });
    const list = full.transactions || [];
    mayMove = list.some((m) => m.state !== "included");
    update(body,
      h("p", {}, h("a", { href: `#/forks/${full.new.tip.height}` }, "Show these blocks in the tree")),
      h("h4", {}, "Reverted blocks"),
      h("p", { class: "run side" }, branchLinks(full.old)),
      h("h4", {}, "New blocks"),
      h("p", { class: "run best" }, branchLinks(full.new)),
      h("p", {}, transactionSummary(list, full.old)),
      list.length > 0 && h("ul", { class: "moved" },
        list.slice(0, 50).map((m) => h("li", { "data-key": m.id }, txLink(m.id), " ", transactionMove(m)))),
      list.length > 50 && h("p", { class: "quiet" }, "Only the first 50 are listed."));
  };
  const needsReading = () => details.parentElement !== null && details.hasAttribute("open") && (isStale || mayMove);
  const readSoon = refresher(1000, signal, async () => { if (needsReading()) await read(); });
  const refresh = () => { if (needsReading()) readSoon(); };
  /** @type {HTMLElement} */
  const details = h("details", { class: "reorg", open, tabindex: "-1", "data-number": r.number, toggle: refresh },
    h("summary", {}, `${clock(r.at)}: ${plural(r.old.length, "block")} reverted, ${count(r.new.length)} added`),
    describe(r, label).map((t) => h("p", {}, t)), body);
  live.on("revert", () => { isStale = true; }, signal); // Only a further reorg moves a transaction out of a block.
  for (const kind of ["block", "revert", "status"]) live.on(kind, refresh, signal);
  if (open) await read();
  return details;
}
