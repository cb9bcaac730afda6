// The view Lab: the network of `lp2pnode lab`, with buttons that change it.

import { get, post } from "./api.js";
import { fill, h, setText, throttled, update } from "./dom.js";
import { clock } from "./format.js";
import { nodeMap } from "./nodemap.js";
import { shareBars } from "./shares.js";
import { errorMessage } from "./ui.js";

/**
 * @typedef {{name: string, title: string, watch: string, node: boolean}} Action
 * @typedef {{id: string, name: string, height: number, tip: string, side?: boolean, stopped?: boolean, slow?: boolean,
 *   partitioned?: boolean, rejected?: boolean}} LabNode
 * @typedef {{nodes: LabNode[], blocks: import("./api.js").BlockInfo[], tip: string, final?: import("./api.js").Cursor,
 *   pool: number, actions: Action[], running?: string, events: {at: string, action: string, text: string}[]}} Lab
 */

/** @type {import("./main.js").View} */
export async function show({ live }, main, _args, signal) {
  /** @type {Lab} */
  let lab = await get("/v1/lab", signal);
  await live.loadHeads();
  const map = nodeMap();
  const shares = shareBars(live);
  const about = h("p", { id: "watch", role: "status" }, "Choose what to do to this network.");
  const log = h("ol", { class: "events", "aria-label": "What happened, the latest first" });
  const choice = /** @type {HTMLSelectElement} */ (h("select", { id: "node" }));
  const run = async (/** @type {Action} */ a) => {
    if (lab.running) return;
    setText(about, a.watch);
    about.className = "watch";
    try {
      const e = await post(`/v1/lab/${a.name}${a.node ? "?node=" + choice.value : ""}`, "{}");
      setText(about, e.text);
      about.className = "outcome";
    } catch (error) {
      fill(about, errorMessage(error));
    }
    redraw();
  };
  const buttons = new Map(lab.actions.map((a) => [
    a.name,
    h("button", { type: "button", id: "do-" + a.name, title: a.watch, click: () => run(a) }, a.title),
  ]));
  const group = (/** @type {boolean} */ one) =>
    lab.actions.filter((a) => a.node === one).map((a) => /** @type {HTMLElement} */ (buttons.get(a.name)));
  fill(main, h("h1", { tabindex: "-1" }, "Lab"),
    h("div", { class: "controls", role: "group", "aria-label": "Actions" }, group(false),
      h("span", { class: "one" }, h("label", { for: "node" }, "One node:"), choice, group(true))),
    about, map.element, shares.element, h("h2", {}, "What happened"), log);

  const draw = () => {
    const names = lab.nodes.slice(1).map((n) => n.name);
    if (choice.options.length !== names.length) {
      const chosen = choice.value;
      fill(choice, names.map((n) => h("option", { value: n, selected: n === chosen }, n)));
    }
    for (const [name, button] of buttons) {
      button.setAttribute("aria-disabled", String(lab.running !== undefined));
      button.classList.toggle("primary", lab.running === name);
    }
    const labels = new Map(lab.nodes.map((n) => [n.id, [n.name]])); // the lab gives each node a name of its own
    shares.draw(labels);
    map.draw({
      blocks: lab.blocks, tip: lab.tip, final: lab.final, pool: lab.pool, names: labels,
      members: lab.nodes
        .filter((n) => !n.stopped)
        .map((n) => ({
          id: n.id,
          name: n.name + (n.slow ? " 🐌" : "") + (n.rejected ? " (dropped the forgery)" : ""),
          tip: n.tip, height: n.height, side: n.side === true,
        })),
      stopped: lab.nodes.filter((n) => n.stopped).map((n) => n.name),
    });
    update(log,
      lab.events.length === 0
        ? h("li", { class: "quiet" }, "Nothing yet.")
        : lab.events
          .slice()
          .reverse()
          .map((e) =>
            h("li", { "data-key": e.at },
              h("time", {}, clock(e.at).slice(11)),
              " ",
              h("b", {}, (lab.actions.find((a) => a.name === e.action) || { title: e.action }).title),
              ": ", e.text)));
  };
  let loading = false; // one request at a time, so that an old state never replaces a newer one
  const redraw = throttled(250, async () => {
    if (signal.aborted || loading) return;
    loading = true;
    lab = await get("/v1/lab", signal).catch(() => lab);
    loading = false;
    if (!signal.aborted) draw();
  });
  main.addEventListener("shown", draw);
  const timer = window.setInterval(redraw, 500);
  signal.addEventListener("abort", () => {
    window.clearInterval(timer);
    map.close();
  });
}
