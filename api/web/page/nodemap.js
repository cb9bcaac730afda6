// The drawing of the latest blocks, with each node by its name under the block that it follows.

import { h, s, fill, setText, update } from "./dom.js";
import { count, plural } from "./format.js";
import { minerName } from "./names.js";
import { layOut } from "./tree.js";
import { glyph } from "./ui.js";

/**
 * @typedef {import("./api.js").BlockInfo} BlockInfo
 * @typedef {{id: string, name: string, tip: string, height: number, me?: boolean, side?: boolean}} MapNode a node of
 *   the network; side says whether it follows a side branch, if that is known
 * @typedef {{blocks: BlockInfo[], members: MapNode[], tip: string, final?: import("./api.js").Cursor, pool: number,
 *   names: import("./names.js").Names, stopped?: string[]}} Picture
 * @typedef {{tip: string, height: number, place: "best" | "side" | "behind" | "unknown", members: MapNode[]}} Group
 *   nodes with the same tip
 */

// The size of a tile in em, as in style.css, and the least space between two tiles.
const TILE_WIDTH = 5.8;
const TILE_HEIGHT = 7.2;
const TILE_GAP = 1.1;

/**
 * Groups the nodes by the block that they follow, the lowest first.
 * @param {MapNode[]} members @param {import("./tree.js").Row[]} rows
 * @returns {Group[]}
 */
export function groupByTip(members, rows) {
  const placeOf = new Map(rows.map((r) => [r.block.hash, r.best ? "best" : "side"]));
  const lowest = Math.min(...rows.map((r) => r.block.height));
  const place = (/** @type {MapNode} */ m) => {
    if (m.side !== undefined) return m.side ? "side" : "best";
    return placeOf.get(m.tip) || (m.height < lowest ? "behind" : "unknown");
  };
  /** @type {Map<string, Group>} */
  const groups = new Map();
  for (const m of members) {
    const group = groups.get(m.tip)
      || { tip: m.tip, height: m.height, place: /** @type {Group["place"]} */ (place(m)), members: [] };
    groups.set(m.tip, group);
    group.members.push(m);
  }
  for (const g of groups.values()) {
    g.members.sort((a, b) => Number(b.me || false) - Number(a.me || false) || a.name.localeCompare(b.name, "en", { numeric: true }));
  }
  return [...groups.values()].sort((a, b) => a.height - b.height || (a.place === "best" ? 1 : -1));
}

/**
 * Says in one sentence whether the nodes agree.
 * @param {Group[]} groups
 */
export function agreement(groups) {
  const size = (/** @type {string} */ place) =>
    groups.filter((g) => g.place === place).reduce((n, g) => n + g.members.length, 0);
  const [best, side, behind, unknown] = ["best", "side", "behind", "unknown"].map(size);
  const rest = (behind === 0 ? "" : ` ${plural(behind, "node is", "nodes are")} further behind.`)
    + (unknown === 0 ? "" : ` ${plural(unknown, "node")} cannot be placed: this node does not have the block.`);
  if (side > 0) {
    return `The network is split: ${plural(best, "node follows", "nodes follow")} one branch, `
      + `${count(side)} another.${rest}`;
  }
  if (best === 1 && rest === "") return "This node is alone.";
  return `${plural(best, "node follows", "nodes follow")} the same chain.${rest}`;
}

/** @typedef {{element: HTMLElement, draw: (p: Picture) => void, depth: () => number, close: () => void}} NodeMap */

/**
 * Returns the drawing. depth says how many heights fit into it.
 * @returns {NodeMap}
 */
export function nodeMap() {
  const words = h("p", { class: "agreement", role: "status" });
  const wires = s("svg", { class: "wires", "aria-hidden": "true" });
  const list = h("ol", { class: "blocks", "aria-label": "The latest blocks, the newest last" });
  const groups = h("div", { class: "groups" });
  const stage = h("div", { class: "stage" }, wires, list, groups);
  const element = h("section", { class: "nodemap", "aria-label": "Blocks and nodes" }, words, stage);
  /** @type {Map<string, HTMLElement>} the items of the list, which move when a block arrives */
  const items = new Map();
  /** @type {Picture | null} */
  let last = null;

  const size = () => {
    const em = parseFloat(getComputedStyle(list).fontSize) || 16;
    const box = TILE_WIDTH * em;
    const columns = Math.max(2, Math.floor((list.clientWidth - box) / (box + TILE_GAP * em)));
    return { em, box, step: (list.clientWidth - box) / columns, columns };
  };

  /** @param {string} key @param {number} x @param {number} y @param {string} kind @param {HTMLElement} content */
  const put = (key, x, y, kind, content) => {
    const item = items.get(key) || h("li", {});
    items.set(key, item);
    item.className = kind;
    item.style.transform = `translate(${x}px, ${y}px)`;
    update(item, content);
    return item;
  };

  /** @param {Picture} p */
  const draw = (p) => {
    const before = last;
    last = p;
    if (list.clientWidth === 0) return; // it is not in the document
    const { em, box, step, columns } = size();
    const all = layOut(p.blocks, p.tip);
    const height = Math.max(...all.filter((r) => r.best).map((r) => r.block.height));
    // With validators, a side branch can be far longer than the best chain. The tip stays visible.
    const top = Math.min(all[0].block.height, height + Math.floor(columns / 2));
    const low = Math.max(top - columns + 1, Math.min(...p.blocks.map((b) => b.height)));
    const rows = layOut(p.blocks.filter((b) => b.height >= low && b.height <= top), p.tip).reverse();
    const lane = (TILE_HEIGHT + 1.4) * em;
    const place = new Map(
      rows.map((r) => [r.block.hash, { x: (r.block.height - low) * step, y: r.lane * lane, best: r.best }]));
    const wanted = rows.map((r) => {
      const { block: b } = r;
      const at = /** @type {{x: number, y: number}} */ (place.get(b.hash));
      const final = r.best && p.final !== undefined && b.height <= p.final.height;
      const miner = minerName(b, p.names);
      const byMiner = miner.length > 0 ? ` by ${miner.join(" ")}` : "";
      return put(b.hash, at.x, at.y,
        (r.best ? "best" : "side") + (final ? " final" : "") + (r.tip ? " tip" : ""),
        h("a", {
          href: "#/block/" + b.hash,
          title: `Block ${count(b.height)}${byMiner}`,
          "aria-label": `Block ${b.height}${byMiner}, `
            + `${plural(b.tx_count, "transaction")}${final ? ", final" : ""}${r.best ? "" : ", on a side branch"}`,
        },
          glyph(b.hash, 2 * em),
          h("b", {}, count(b.height)),
          h("span", { class: "miner" }, b.height === 0 ? "genesis" : miner.map((part) => h("span", {}, part))),
          h("span", {}, b.tx_count === 0 ? "empty" : plural(b.tx_count, "tx", "txs")),
          final && h("span", { class: "badge" }, "✓ final")));
    });
    const next = { x: (height + 1 - low) * step, y: 0 };
    wanted.push(put("next", next.x, next.y, "next",
      h("a", { href: "#/pool", "aria-label": `The next block: ${plural(p.pool, "transaction")} waiting` },
        h("span", { class: "waiting" }, Array.from({ length: Math.min(p.pool, 12) }, () => h("i", {}))),
        h("b", {}, "next"),
        h("span", {}, `${count(p.pool)} waiting`))));
    for (const [key, item] of items) {
      if (!wanted.includes(item)) items.delete(key);
    }
    if (wanted.length !== list.children.length || wanted.some((e, i) => e !== list.children[i])) update(list, wanted);
    list.style.blockSize = `${(Math.max(...rows.map((r) => r.lane)) + 1) * lane}px`;

    const tips = groupByTip(p.members, all);
    setText(words, agreement(tips));
    update(groups, tips.map(groupSection),
      p.stopped && p.stopped.length > 0 && h("section", { class: "group off", "data-key": "stopped" },
        h("h2", {}, "Stopped"),
        h("ul", {}, p.stopped.map((name) => h("li", {}, name)))));
    const center = TILE_HEIGHT * em / 2;
    fill(wires,
      rows.map((r) => {
        const [a, b] = [place.get(r.block.hash), place.get(r.block.parent)];
        return a && b && s("path", {
          class: r.best ? "best" : "side",
          d: `M${a.x} ${a.y + center}C${a.x - step / 4} ${a.y + center} ${b.x + box + step / 4} ${b.y + center} `
            + `${b.x + box} ${b.y + center}`,
        });
      }),
      s("path", { class: "next", d: `M${next.x} ${center}H${next.x - step + box}` }),
      tips.map((g, i) => {
        const at = place.get(g.tip);
        const under = /** @type {HTMLElement} */ (groups.children[i]);
        if (!at) return null;
        const [x, y] = [at.x + box / 2, at.y + (TILE_HEIGHT + 0.25) * em];
        const [tx, ty] = [
          Math.min(Math.max(x, under.offsetLeft + 1.5 * em), under.offsetLeft + under.offsetWidth - 1.5 * em),
          groups.offsetTop,
        ];
        return s("path", {
          class: "follows " + g.place, d: `M${x} ${y}C${x} ${(y + ty) / 2} ${tx} ${(y + ty) / 2} ${tx} ${ty}`,
        });
      }));
    if (before && before.tip !== p.tip) animateBlock(stage, p);
  };

  const watch = new ResizeObserver(() => { if (last) draw(last); });
  watch.observe(stage);
  return {
    element, draw,
    depth: () => (list.clientWidth === 0 ? 16 : size().columns + 2),
    close: () => watch.disconnect(),
  };
}

/**
 * Moves the new block from the node that sent or mined it to the others on its branch. It flies below their names.
 * @param {HTMLElement} stage @param {Picture} p
 */
function animateBlock(stage, p) {
  const tip = p.blocks.find((b) => b.hash === p.tip);
  if (!tip || matchMedia("(prefers-reduced-motion: reduce)").matches) return;
  const chips = /** @type {HTMLElement[]} */ ([...stage.querySelectorAll(".group.best li")]);
  const me = p.members.find((m) => m.me);
  const from = chips.find((c) => c.dataset.key === (tip.source.peer || (me ? me.id : tip.miner)));
  if (!from) return;
  const base = stage.getBoundingClientRect();
  const below = (/** @type {HTMLElement} */ e) => {
    const r = e.getBoundingClientRect();
    return `translate(${r.left - base.left + r.width / 2}px, ${r.bottom - base.top}px)`;
  };
  for (const to of chips.filter((c) => c !== from).slice(0, 30)) {
    const dot = h("span", { class: "flying", "aria-hidden": "true" });
    stage.append(dot);
    dot.animate([{ transform: below(from) }, { transform: below(to) }], { duration: 700, easing: "ease-in-out" })
      .finished.finally(() => dot.remove());
  }
}

/**
 * Lists the nodes that follow one block.
 * @param {Group} g
 */
function groupSection(g) {
  return h("section", { class: "group " + g.place, "data-key": g.tip },
    h("h2", {},
      g.place === "unknown" || g.place === "behind"
        ? `Block ${count(g.height)}`
        : h("a", { href: "#/block/" + g.tip }, `Block ${count(g.height)}`),
      h("span", {}, plural(g.members.length, "node"))),
    h("ul", {},
      g.members.map((m) =>
        h("li", { "data-key": m.id, class: m.me ? "me" : null, title: m.me ? "this node" : m.id }, m.name))));
}
