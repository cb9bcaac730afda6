// The view Network of a mined chain: the latest blocks, who follows them, and the state of this node.

import { get, nodeTime } from "./api.js";
import { chart, TIME_STEPS } from "./chart.js";
import { fill, h, refresher, setText, throttled, update } from "./dom.js";
import { ago, count, duration, nodeName, plural, rough, short } from "./format.js";
import { howToJoin } from "./join.js";
import { knownNodes, nodeLabel, nodeNames } from "./names.js";
import { nodeBalance } from "./nodecoins.js";
import { blocksNearTip } from "./neartip.js";
import { nodeMap } from "./nodemap.js";
import { activeGaps } from "./pace.js";
import { recentTransactions } from "./recent.js";
import { shareBars } from "./shares.js";
import { topicSummary } from "./topic.js";
import { traits } from "./traits.js";
import { fact, glyph } from "./ui.js";

/** @typedef {import("./api.js").Status} Status */
/** @typedef {import("./live.js").Head} Head */

/**
 * Describes what the node is doing. The rate is in blocks per second.
 * @param {Status} status @param {number} rate
 */
export function activity(status, rate) {
  if (status.fetching_certificates) return "Fetching the certificates that date the receipts.";
  if (status.pin?.missing) return "Waiting for the pinned block.";
  if (!status.synced) {
    if (status.sync_waiting) return `Waiting for a longer chain: ${status.sync_waiting}.`;
    const left = Math.max(0, (status.sync_target || 0) - status.height);
    if (left === 0) return "Asking the peers which chain is the best.";
    const wait = rate > 0 ? `, about ${duration(left / rate * 1000)} to go` : "";
    return `Syncing: ${plural(left, "block")} behind its peers (${count(status.height)} of `
      + `${count(/** @type {number} */ (status.sync_target))})${wait}.`;
  }
  const state = status.cut_off ? "Cut off." : "Synced.";
  if (status.resting) return `${state} Waiting for transactions.`;
  if (status.mining) return `Mining at ${rough(status.hashrate, "H/s")}.`;
  if (status.mining_paused) return `Mining is paused: ${status.mining_paused}.`;
  if (status.miner) return `${state} Mining starts soon.`;
  return `${state} This node does not mine.`;
}

/**
 * Returns the hashes per second of the whole network: the difficulty of the last blocks divided by their
 * time, without idle time. It is 0 while there are too few blocks.
 * @param {Head[]} heads ascending @param {number} [interval] the target in milliseconds
 */
export function networkRate(heads, interval = 0) {
  const gaps = activeGaps(heads.slice(-60), interval);
  const ms = gaps.reduce((sum, gap) => sum + gap.ms, 0);
  if (ms <= 0) return 0;
  return gaps.reduce((sum, gap) => sum + gap.block.difficulty, 0) / ms * 1000;
}

/**
 * Returns the points of the charts. They are placed by height, so that a pause takes no room.
 * @param {Head[]} heads ascending @param {number} interval the target in milliseconds
 */
export function chartPoints(heads, interval) {
  const gaps = activeGaps(heads, interval);
  const times = gaps.map(({ block }, i) => {
    const window = gaps.slice(Math.max(0, i - 9), i + 1);
    return { x: block.height, y: window.reduce((sum, gap) => sum + gap.ms, 0) / window.length };
  });
  return {
    times,
    difficulty: heads.filter((b) => b.height > 0).map((b) => ({ x: b.height, y: b.difficulty })),
  };
}

/** @type {import("./main.js").View} */
export async function show(app, main, _args, signal) {
  const { live, params } = app;
  const height = h("p", { class: "big", id: "height" });
  const tip = h("p", { class: "tip" });
  const activityLine = h("p", { class: "activity" });
  const since = h("span", {});
  const bar = /** @type {HTMLElement} */ (h("div", { class: "bar" }, h("span", {})));
  const map = nodeMap();
  const facts = h("dl", { class: "facts" });
  const topic = h("p", { id: "topic" });
  const plots = h("div", { class: "plots" });
  const balance = traits.coins && live.status ? nodeBalance(live.status, signal) : null;
  const recent = recentTransactions(live, signal);
  const shares = shareBars(live);
  fill(main,
    h("h1", { tabindex: "-1", class: "hidden" }, "Network"),
    h("section", { class: "hero" },
      h("div", {}, h("p", { class: "over" }, "Height of the chain"), height, tip),
      h("div", { class: "pulse" },
        activityLine,
        h("p", { class: "since" }, since),
        bar,
        h("p", { class: "about" },
          "Transactions are grouped in blocks. "
            + `The network adjusts the difficulty so that miners find one every ${duration(params.block_interval_ms)} on average.`)),
      balance?.element),
    map.element, recent.element, facts, topic, shares.element, plots,
    howToJoin(live));

  await live.loadHeads();
  let tipTime = Date.now();
  let seenHeight = -1;
  let seenAt = 0;
  let rate = 0; // blocks a second while catching up

  const drawPlots = () => drawCharts(plots, live.heads, params);
  const drawFacts = (/** @type {Status} */ st) => update(facts, nodeFacts(st, networkRate(live.heads, params.block_interval_ms)));

  const tick = () => {
    const passed = Math.max(0, Date.now() - tipTime);
    setText(since, `Last block ${ago(tipTime)}`);
    const part = Math.min(passed / params.block_interval_ms, 3) / 3;
    /** @type {HTMLElement} */ (bar.firstElementChild).style.inlineSize = `${(part * 100).toFixed(1)}%`;
    bar.classList.toggle("late", passed > 3 * params.block_interval_ms);
  };
  const drawTip = () => {
    const b = live.heads[live.heads.length - 1];
    if (!b) return;
    tipTime = b.timestamp;
    setText(height, count(b.height));
    update(tip, glyph(b.hash, 28), h("a", { href: "#/block/" + b.hash, class: "hash", title: b.hash }, short(b.hash)),
      h("span", { class: "about" }, b.height === 0 ? "genesis, the first block" : "the newest block, called the tip"));
    tick();
  };
  const onStatus = (/** @type {Status} */ st) => {
    if (seenHeight >= 0 && st.height > seenHeight) rate = (st.height - seenHeight) / (Date.now() - seenAt) * 1000;
    const idle = st.synced || st.sync_waiting;
    if (st.height !== seenHeight || idle) [seenHeight, seenAt] = [st.height, Date.now()];
    setText(activityLine, activity(st, rate));
    drawFacts(st);
  };
  const drawChain = throttled(250, () => { if (!signal.aborted) drawTip(); });
  const drawCurves = throttled(5000, () => { if (!signal.aborted) drawPlots(); });

  // If it fails, the next attempt comes soon.
  const redrawMap = throttled(300, () => { if (!signal.aborted) drawNetwork(map, topic, shares.draw, live, signal).catch(() => {}); });

  const refreshLedger = refresher(1000, signal, () => Promise.all([balance?.refresh(), recent.refresh()]));

  drawTip();
  drawPlots();
  refreshLedger();
  for (const kind of ["block", "revert"]) live.on(kind, refreshLedger, signal);
  main.addEventListener("shown", redrawMap); // it needs the width of the page
  if (live.status) onStatus(live.status);
  live.on("block", drawChain, signal);
  live.on("block", drawCurves, signal);
  live.on("revert", drawChain, signal);
  live.on("status", onStatus, signal);
  live.on("final", throttled(250, () => { if (live.status && !signal.aborted) drawFacts(live.status); }), signal);
  for (const kind of ["block", "revert", "final", "transaction", "peer"]) live.on(kind, redrawMap, signal);
  // There are no events for the tips of peers.
  const timers = [
    window.setInterval(tick, 500),
    window.setInterval(() => { if (!document.hidden) redrawMap(); }, 1500),
  ];
  signal.addEventListener("abort", () => {
    timers.forEach((t) => window.clearInterval(t));
    map.close();
  });
}

/**
 * Draws the time between blocks and the difficulty.
 * @param {HTMLElement} plots @param {Head[]} heads @param {import("./api.js").Params} params
 */
function drawCharts(plots, heads, params) {
  const c = chartPoints(heads, params.block_interval_ms);
  fill(plots,
    chart({
      title: "Time between blocks", about: "Average of ten blocks, without idle time. The dashed line is the target.",
      points: c.times, format: duration, steps: TIME_STEPS, mark: params.block_interval_ms, ...heightAxis(c.times),
    }),
    chart({
      title: "Difficulty",
      about: "Average number of hashes needed to find a block. It follows the hash rate of all miners.",
      points: c.difficulty, format: rough, ...heightAxis(c.difficulty),
    }));
}

/**
 * Returns the labels of a horizontal axis of heights.
 * @param {{x: number}[]} points
 */
function heightAxis(points) {
  const [first, last] = [points[0]?.x ?? 0, points.at(-1)?.x ?? 0];
  return { span: plural(last - first + 1, "block"), ends: [`block ${count(first)}`, `block ${count(last)}`] };
}

/** @param {NonNullable<Status["pin"]>} pin */
function pinFact({ hash, height, missing, refused_peers: refused = [] }) {
  const block = missing ? `${short(hash)}, missing` : h("a", { href: "#/block/" + hash }, `Block ${count(height)}`);
  const rule = missing ? "This node confirms nothing until it has this block." : "This node follows no chain without this block.";
  const split = refused.length > 0 ? ` It refuses the chain of ${plural(refused.length, "peer")}, although that has more work.` : "";
  return fact("Pinned", block, rule + split);
}

/**
 * Returns the numbers of this node and its network, with explanations.
 * @param {Status} st @param {number} estimate of the network's hash rate
 */
function nodeFacts(st, estimate) {
  const hashrate = Math.max(estimate, st.mining ? st.hashrate : 0); // few blocks give a rough estimate
  return [
    st.final && fact("Final", h("a", { href: "#/block/" + st.final.hash }, `Block ${count(st.final.height)}`),
      "Validators have voted for this block. No node reverts it, or any block before it."),
    st.pin && pinFact(st.pin),
    fact("Waiting", h("a", { href: "#/pool" }, plural(st.pool, "transaction")),
      "Transactions in the mempool that no block includes yet."),
    fact("Peers", h("a", { href: "#/peers" }, count(st.peers)), "Other nodes that this one is connected to."),
    Math.abs(st.time_offset_ms) >= 1000 && fact("Clock", duration(st.time_offset_ms) + " off",
      "This node’s clock compared with the median of its peers. Blocks have timestamps, so clocks must roughly agree."),
    fact("Mined by all", hashrate > 0 ? rough(hashrate, "H/s") : "not known yet",
      "Hashes per second of all miners, estimated from up to 60 of the latest blocks, without idle time."),
    fact("Node", nodeName(st.agent) || st.agent,
      `Peer id ${short(st.peer_id)}, running for ${duration(Date.now() - Date.parse(st.started))}.`),
  ];
}

/**
 * Fetches the latest blocks and the peers, and draws them, the line on the topic and the miners' shares.
 * @param {import("./nodemap.js").NodeMap} map @param {HTMLElement} topic
 * @param {(names: import("./names.js").Names) => void} drawShares @param {import("./live.js").Live} live
 * @param {AbortSignal} signal
 */
async function drawNetwork(map, topic, drawShares, live, signal) {
  /** @type {[{blocks: import("./api.js").BlockInfo[]}, import("./api.js").Peer[]]} */
  const [{ blocks }, peers] = await Promise.all([blocksNearTip(live.status?.height ?? 0, map.depth(), signal), get("/v1/peers", signal)]);
  const st = live.status;
  if (st === null || signal.aborted) return;
  const best = blocks.filter((b) => b.best).pop();
  const tip = best ? best.hash : st.tip;
  const nodes = knownNodes(st, peers);
  const names = nodeNames(nodes);
  setText(topic, topicSummary(st, nodes, nodeTime()));
  drawShares(names);
  map.draw({
    blocks, names, tip, final: st.final, pool: st.pool,
    members: [
      {
        id: st.peer_id, name: nodeLabel(st.peer_id, names), tip,
        height: best ? best.height : st.height,
        me: true,
      },
      ...peers
        .filter((p) => p.state === "connected")
        .map((p) => ({ id: p.id, name: nodeLabel(p.id, names), tip: p.tip || "", height: p.height })),
    ],
  });
}
