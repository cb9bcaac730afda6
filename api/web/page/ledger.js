// The view Ledger, which takes the place of Network where validators take turns: the members, how many more validators
// may fail, and the latest records. Blocks may come many times a second, so it shows none and changes once a second.

import { REGISTER } from "./address.js";
import { get, nodeTime } from "./api.js";
import { fill, h, refresher, setText, update, whileUnused } from "./dom.js";
import { bytes, clock, count, duration, entrySummary, nodeName, plural, short } from "./format.js";
import { hasOverdueBlock, isOverdue } from "./history.js";
import { impactOf } from "./impact.js";
import { howToJoin } from "./join.js";
import { memberNames, membersOf, memberTable } from "./members.js";
import { watchNodes } from "./names.js";
import { nodeBalance } from "./nodecoins.js";
import { MINUTE_MS, perMinute } from "./pace.js";
import { describeMargin, quorumBar } from "./quorum.js";
import { organisationLink } from "./senders.js";
import { topicSummary } from "./topic.js";
import { traits } from "./traits.js";
import { accountLink, copyable, fact, table } from "./ui.js";
import { statesOf } from "./validators.js";

/**
 * @typedef {import("./api.js").RecordEntry} RecordEntry
 * @typedef {import("./api.js").Status} Status
 * @typedef {import("./live.js").Live} Live
 */

const SHOWN = 6; // records
const REFRESH_MS = 1000;
const DAY_MS = 86_400_000;

/**
 * Says what the node is doing, if that is more than following the ledger.
 * @param {Status} st
 */
function activity(st) {
  if (st.fetching_certificates) return "It is fetching the certificates that date its receipts.";
  if (st.sync_waiting) return `It waits for blocks: ${st.sync_waiting}.`;
  if (!st.synced && st.sync_target) return `It is catching up with block ${count(st.sync_target)}.`;
  if (st.mining_paused && !st.resting) return `It makes no block now: ${st.mining_paused}.`;
  return `It has been running for ${duration(nodeTime() - Date.parse(st.started))}.`;
}

/** @param {Status} st */
function ledgerFacts(st) {
  const genesis = fact("Genesis hash", copyable(st.genesis),
    "It identifies this ledger. Anyone who checks one of your proofs compares it with the hash in the proof.", { class: "fact genesis" });
  if (st.ended) return [genesis, st.store && fact("Size", bytes(st.store.bytes), "It does not grow any more.")];
  return [
    genesis,
    st.final && fact("Final block", h("a", { href: "#/chain" }, count(st.final.height)), "No node reverts it, or any block before it."),
    fact("Mempool", h("a", { href: "#/pool" }, count(st.pool)), "Transactions that are not in a block yet."),
    fact("Peers", h("a", { href: "#/peers" }, count(st.peers)), "Connected nodes that follow the same chain."),
    fact("This node", nodeName(st.agent) || short(st.peer_id), activity(st)),
    ...storeFacts(st),
  ];
}

/** @param {number} days */
function timeLeft(days) {
  if (days < 2 * 365) return days === 0 ? "less than a day" : plural(days, "day");
  return days < 100 * 365 ? plural(Math.floor(days / 365), "year") : "more than 100 years";
}

/**
 * Says what fills the disk.
 * @param {Status} st
 */
function storeFacts({ store, notes = [] }) {
  if (!store) return [];
  const left = store.days_left === undefined ? "" : ` The disk is full in ${timeLeft(store.days_left)}.`;
  const growth = store.growth_unknown
    ? "The growth is shown once the node has measured an hour of the ledger."
    : `It grows by about ${bytes(store.growth_per_day)} a day.${left}`;
  const advice = notes.filter((n) => n.code === "disk_forecast").map((n) => ` Advice: ${n.fix}.`).join("");
  const [first, ...others] = (store.organisations ?? []).map((o) => `${o.name} ${Math.round(100 * o.share)}%`);
  return [
    fact("Size", bytes(store.bytes), growth + advice),
    first && fact("Records of the last week", first, others.length > 0 ? `The others: ${others.join(", ")}.` : "Hardly any are from another organisation."),
  ];
}

/**
 * @param {RecordEntry} r
 * @param {boolean} isStalled whether earlier records are overdue, which marks a new one at once
 */
function recordRow(r, isStalled) {
  const what = entrySummary(r);
  const [day, time] = clock(r.timestamp).split(" ");
  return [
    h("a", { href: "#/tx/" + r.id, title: what }, what),
    h("span", {}, r.standing.status === "stolen" && h("span", { class: "tag stolen" }, "stolen key"),
      r.organisation ? organisationLink(r.organisation) : accountLink(r.from)),
    isOverdue(r) || isStalled && !r.settled ? h("span", { class: "tag side" }, "not final")
      : h("time", { datetime: new Date(r.timestamp).toISOString() }, nodeTime() - r.timestamp < DAY_MS ? time : day),
  ];
}

/**
 * Returns the list of the latest records, which follows the ledger until the signal ends.
 * @param {Live} live @param {AbortSignal} signal
 */
function latestRecords(live, signal) {
  const body = h("div", {});
  const show = whileUnused(body);
  let isChanging = true;
  const refresh = refresher(REFRESH_MS, signal, async () => {
    /** @type {import("./api.js").RecordPage} */
    const { records, behind_code: behind } = await get(`/v1/records?order=newest&limit=${SHOWN}`, signal);
    isChanging = Boolean(behind) || records.some((r) => !r.settled);
    const isStalled = hasOverdueBlock(live.heads, live.status?.final?.height ?? Infinity);
    show(() => update(body, records.length > 0
      ? table("Latest records, the newest first", ["Record", "From", "Time"], records.map((r) => recordRow(r, isStalled)))
      : h("p", { class: "quiet" }, behind ? "This node has no record yet." : "Nothing is on record yet.")));
  });
  refresh();
  for (const kind of ["block", "revert"]) live.on(kind, (head) => { if (head.tx_count > 0) refresh(); }, signal);
  for (const kind of ["final", "status"]) live.on(kind, () => { if (isChanging) refresh(); }, signal);
  return h("section", { class: "card", id: "latest" },
    h("header", {}, h("h2", {}, "Latest records"), h("a", { href: "#/records" }, "All records")), body);
}

/**
 * Returns the records and payments of the last minute. A header also counts governance transactions, so it looks those
 * up in the history of the system account. Most minutes have none, which the first entry shows.
 * @param {Live} live @param {AbortSignal} signal
 */
async function loadRate(live, signal) {
  const heads = [...live.heads]; // the history may lack a block that arrives meanwhile
  const now = nodeTime();
  if (perMinute(heads, now) === 0) return 0;
  const governance = [];
  let query = "limit=1";
  for (;;) {
    /** @type {{entries: import("./api.js").HistoryEntry[], next?: string}} */
    const { entries, next } = await get(`/v1/accounts/${REGISTER}/history?${query}`, signal);
    governance.push(...entries);
    if (!next || entries.some((e) => e.timestamp <= now - MINUTE_MS)) return perMinute(heads, now, governance);
    query = "limit=100&before=" + next;
  }
}

/** Returns the summary of the validators, and a function that draws it. */
function validatorSummary() {
  const numbers = h("div", {});
  const margin = h("p", { id: "margin", role: "status" });
  const bar = h("div", {});
  const draw = (/** @type {import("./api.js").Validators | null} */ all, /** @type {Status} */ status) => {
    if (!all) return setText(margin, "This node cannot list the validators now.");
    const cutOff = status.cut_off;
    const isPaused = impactOf(status, all).recording === "paused";
    const states = statesOf(all, status);
    // A node that is cut off cannot know which of the others work.
    const counted = states.filter(({ validator, state }) => cutOff ? validator.connected : state === "working");
    const real = states.filter(({ state }) => state !== "keyless");
    const { tone, words } = describeMargin(states, { conflict: all.conflict, cutOff, isPaused });
    update(numbers,
      h("p", { class: "over" }, cutOff ? "Validators within reach" : "Validators at work"),
      h("p", { class: "big", id: "working" }, count(counted.length), h("span", {}, ` of ${count(real.length)}`)));
    margin.className = tone;
    setText(margin, words);
    update(bar, !cutOff && quorumBar(states));
  };
  return { element: h("div", { class: "validators" }, numbers, bar, margin), draw };
}

/**
 * Shows a ledger that has ended. It has no validators at work, and no pace.
 * @param {Live} live @param {Status} status @param {HTMLElement} main @param {AbortSignal} signal
 */
async function showEnded(live, status, main, signal) {
  const register = traits.organisations ? await get("/v1/organisations", signal) : null;
  const last = status.ended?.height ?? 0;
  fill(main,
    h("h1", { tabindex: "-1", class: "hidden" }, "Ledger"),
    h("section", { class: "hero" }, h("div", {},
      h("p", { class: "over" }, "Last block"), h("p", { class: "big" }, count(last)),
      h("a", { class: "button", href: "#/records" }, "Check a document"))),
    h("div", { class: "columns" },
      h("section", { class: "card", id: "members" },
        h("h2", {}, "Members"), memberNames(membersOf(statesOf(live.validators), register))),
      latestRecords(live, signal)),
    h("dl", { class: "facts" }, ledgerFacts(status)));
}

/** @type {import("./main.js").View} */
export async function show({ live }, main, _args, signal) {
  main.classList.add("ledger");
  if (live.status?.ended) return showEnded(live, live.status, main, signal);
  const rate = h("p", { class: "big", id: "rate" });
  const validators = validatorSummary();
  const members = h("div", {});
  const facts = h("dl", { class: "facts" });
  const topic = h("p", { id: "topic" });
  const join = h("div", {});
  const balance = traits.coins && live.status ? nodeBalance(live.status, signal) : null;
  fill(main,
    h("h1", { tabindex: "-1", class: "hidden" }, "Ledger"),
    h("section", { class: "hero" },
      validators.element,
      h("div", { class: "rate" },
        h("p", { class: "over" }, traits.coins ? "Records and payments a minute" : "Records a minute"), rate,
        h("a", { class: "button", href: "#/records" }, "Check or record a document"),
        balance?.element)),
    h("div", { class: "columns" },
      h("section", { class: "card", id: "members" },
        h("header", {}, h("h2", {}, "Members"), h("a", { href: "#/peers" }, "Details")), members),
      latestRecords(live, signal)),
    facts, topic, join);

  /** @type {import("./api.js").Organisations | null} */
  let register = null;
  /** @type {import("./names.js").NamedNode[]} */
  let nodes = [];
  const draw = () => {
    const { status } = live;
    if (!status) return;
    validators.draw(live.validators, status);
    update(members, memberTable(membersOf(statesOf(live.validators, status), register)));
    update(facts, ledgerFacts(status));
    setText(topic, topicSummary(status, nodes, nodeTime()));
    update(join, howToJoin(live));
  };
  const drawRate = async () => setText(rate, await loadRate(live, signal).then(count, () => "–")); // the next status tries again
  const refreshAccounts = refresher(3 * REFRESH_MS, signal, async () => {
    await balance?.refresh();
    if (traits.organisations) register = await get("/v1/organisations", signal);
    draw();
  });

  refreshAccounts();
  await Promise.all([live.loadHeads(), watchNodes(live, signal, (known) => { nodes = known; })]);
  draw();
  live.on("status", draw, signal);
  live.on("status", refresher(REFRESH_MS, signal, drawRate), signal);
  for (const kind of ["block", "revert"]) live.on(kind, (head) => { if (head.tx_count > 0 || balance) refreshAccounts(); }, signal);
  live.on("status", () => { if (register?.decided) refreshAccounts(); }, signal);
  await drawRate();
}
