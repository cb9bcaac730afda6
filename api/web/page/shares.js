// Each miner's share of the latest blocks, by the same rule as lp2pnode miner.

import { h, s, setText, update } from "./dom.js";
import { ago, plural } from "./format.js";
import { minerName } from "./names.js";
import { minerLink, section } from "./ui.js";

/** @typedef {import("./live.js").Head} Head */

const COUNTED = 100; // blocks

/**
 * Counts the latest blocks by their reward addresses. The largest share comes first, and then the latest block.
 * @param {Head[]} heads ascending
 */
export function minerShares(heads) {
  const counted = heads.filter((b) => b.height > 0).slice(-COUNTED);
  /** @type {Map<string, {blocks: number, last: Head}>} */
  const miners = new Map();
  for (const b of counted) miners.set(b.miner, { blocks: (miners.get(b.miner)?.blocks ?? 0) + 1, last: b });
  const sorted = [...miners.values()].sort((a, b) => b.blocks - a.blocks || b.last.height - a.last.height);
  return { total: counted.length, miners: sorted };
}

/**
 * Returns the section with a bar for each miner, and a function that draws it from the headers that the page has.
 * @param {import("./live.js").Live} live
 */
export function shareBars(live) {
  const about = h("p", { class: "about" });
  const list = h("ol", {});
  const element = section("Who mines", "", about, list);
  element.id = "shares";
  const draw = (/** @type {import("./names.js").Names} */ names) => {
    const { total, miners } = minerShares(live.heads);
    setText(about, total === 0
      ? "Nobody has mined a block yet."
      : `Each address’s share of the last ${plural(total, "block")}. One miner can use many addresses, and copy any name.`);
    update(list, miners.map(({ blocks, last: { miner, timestamp, data } }) => {
      const percent = (100 * blocks / total).toFixed(1);
      const own = miner === live.status?.peer_id ? miner : live.status?.miner;
      return h("li", { "data-key": miner },
        minerLink(miner, minerName({ miner, data }, names), own),
        h("b", {}, `${percent}\u202f%`),
        s("svg", { "aria-hidden": "true" }, s("rect", { width: `${percent}%`, height: "100%" })),
        h("span", { class: "about" }, `${plural(blocks, "block")}, the last one ${ago(timestamp)}`));
    }));
  };
  return { element, draw };
}
