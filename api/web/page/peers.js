// The view Peers: connected and disconnected peers, and validators.

import { get } from "./api.js";
import { briefError, droppedGossip, fold, interfaceSection, missingDetails } from "./discovery.js";
import { fill, h, throttled, update } from "./dom.js";
import { ago, count, duration, isLoopback, nodeName, plural, short } from "./format.js";
import { containerAdvice, howToBeInvited, joinCommand } from "./join.js";
import { ifMined, traits } from "./traits.js";
import { accountLink, copyable, glyph, section, table } from "./ui.js";
import { END, nameOf } from "./validators.js";

/** @typedef {import("./api.js").Peer} Peer */
/** @typedef {import("./api.js").Validators} Validators */

const TRANSPORTS = /** @type {Record<string, string>} */ ({
  tcp: "TCP", ws: "WebSocket", "quic-v1": "QUIC", relay: "a relay", other: "other",
});

const FOUND_BY = /** @type {Record<string, string>} */ ({
  mdns: "by mDNS", bootstrap: "by --bootstrap", peer: "through another peer", book: "in the peer book", inbound: "it dialled first",
  connect: "by peers connect",
});

/**
 * Returns how this node has found a peer, or "" if the node does not tell.
 * @param {Peer} p
 */
export function howFound({ found_by: source = "", seen_by_mdns: announced }) {
  if (source === "inbound" && announced) return FOUND_BY.mdns; // Which of two neighbours dials first is a matter of chance.
  return FOUND_BY[source] ?? source;
}

/**
 * Returns why a peer is disconnected or refused.
 * @param {Peer} p
 */
export function reason(p) {
  const why = [p.reason || "unknown reason", p.detail].filter((x) => x).join(": ");
  const penalty = lastPenalty(p);
  if (!penalty || p.reason === "banned") return why; // a ban names its own cause
  return [`${why}; penalized ${ago(Date.parse(penalty.at))}`, penalty.reason, penalty.detail].filter((x) => x).join(": ");
}

/**
 * Returns the last event in which a peer broke a rule, if there is one.
 * @param {Peer} p
 */
function lastPenalty({ events = [] }) {
  return events.filter((e) => e.event === "penalized").at(-1);
}

/**
 * Returns the state of a validator in words.
 * @param {import("./api.js").Validator} v @param {number} now Unix ms
 */
export function validatorState(v, now) {
  if (v.contradicts) return "has equivocated: it is malicious, or its key is on two machines";
  if (v.missing) return `missing: ${v.missing}`;
  if (!v.last_vote) return "no vote since this node started";
  return `voted ${ago(Date.parse(v.last_vote), now)}`;
}

/** @param {Validators} all */
function validatorSection(all) {
  const total = all.validators.reduce((sum, v) => sum + v.power, 0);
  return section("Validators",
    "They vote for blocks. A block is final if validators with more than two thirds of the power have voted for it. "
      + "The votes of those that are not connected come through other peers.",
    all.conflict && h("p", { class: "error", role: "alert" }, `Nothing becomes final any more: ${all.conflict}.`),
    all.silent && h("p", { class: "error", role: "alert" }, `This node does not vote: ${all.silent}.`),
    h("p", {},
      "Block ",
      h("a", { href: "#/block/" + all.final.hash }, count(all.final.height)),
      ` is final. The validators decide on the next one, in round ${count(all.round + 1)}.`),
    table("Validators", ["Validator", "Connected", "Power", "State"],
      all.validators.filter((v) => v.address !== END).map((v) => [
        h("span", {}, h("b", {}, (v.organisation || v.name) && nameOf(v)), " ", accountLink(v.address, v.own ? v.address : "")),
        v.connected ? "yes" : h("span", { class: "quiet" }, "no"),
        `${(v.power / total * 100).toFixed(v.power / total < 0.1 ? 1 : 0)} %`,
        h("span", { class: v.contradicts || v.missing ? "invalid" : "" }, validatorState(v, Date.now())),
      ])));
}

/** @type {import("./main.js").View} */
export async function show(app, main, _args, signal) {
  const { live } = app;
  const body = h("div", {});
  // A request for the peers makes the node ask them for their heights, which only the next response has. So a peer
  // lags if it is below this node's height at the last request.
  // On a ledger, a healthy peer may lack a few blocks at any moment, so it gets two more requests to catch up.
  /** @type {number[]} */
  let before = [];
  fill(main,
    h("h1", { tabindex: "-1" }, "Peers"),
    h("p", { class: "about" },
      "Peers are other nodes of the same chain. There is no server: each node connects to a few others and forwards "
        + "new blocks and transactions."),
    body);
  const draw = async () => {
    const expected = before.at(0);
    before = [...before, live.status?.height ?? 0].slice(ifMined(-1, -3));
    /** @type {[Peer[], Validators | null, import("./discovery.js").Discovery]} */
    const [all, validators, discovery] = await Promise.all([
      get("/v1/peers", signal),
      live.status?.final && !traits.ended ? get("/v1/validators", signal) : null,
      get("/v1/discovery", signal),
    ]);
    const isOpen = !live.status?.members_only;
    const command = joinCommand(live.status);
    const advice = containerAdvice(live.status);
    all.sort((a, b) => nodeName(a.agent).localeCompare(nodeName(b.agent), "en", { numeric: true }));
    const missing = traits.ended ? [] : discovery.missing;
    const connected = all.filter((p) => p.state === "connected" || p.state === "handshaking");
    const guests = all.filter((p) => p.state === "guest");
    const others = all.filter((p) => !connected.includes(p) && !guests.includes(p));
    update(body, validators !== null && validatorSection(validators),
      section(plural(connected.length, "peer") + " connected",
        "Latency is the time of a request and its response. Height is from the peer’s last status. "
          + "The node sends new blocks directly to the peers with the mark “mesh”, "
          + "and only announces them to the others.",
        connected.length === 0
          ? h("p", { class: "quiet" },
            "No peer is connected.",
            traits.ended ? " A ledger that has ended needs none." : isOpen && discovery.missing.length === 0 && " Start another node on this network, or give the address of one with --bootstrap.")
          : connectedTable(connected, expected)),
      guests.length > 0 && section(plural(guests.length, "guest"),
        "Guests are libp2p programs that read or publish blocks without being nodes. They do not count as peers.",
        guestTable(guests)),
      section("Absent peers", "Peers that disconnected, were refused or cannot be reached. Open a reason to see its details.",
        others.length + missing.length === 0 ? h("p", { class: "quiet" }, "None.") : absentTable(others, missing)),
      interfaceSection(discovery),
      section("Addresses of this node", command && `Others can join with one of these: ${command} ADDRESS`,
        !command && howToBeInvited(live),
        advice !== "" && h("p", {}, advice),
        live.status && live.status.addresses.length > 0
          ? addressList(live.status.addresses)
          : h("p", { class: "quiet" }, "Unknown.")));
  };
  await draw();
  const redraw = throttled(1000, () => {
    if (!signal.aborted) draw().catch(() => {});
  });
  live.on("peer", redraw, signal);
  live.on("final", redraw, signal);
  live.on("status", redraw, signal);
}

/**
 * Lists the addresses of this node, first those that other machines can reach.
 * @param {string[]} addresses
 */
function addressList(addresses) {
  return h("ul", { class: "plain", id: "addresses" },
    addresses.filter((a) => !isLoopback(a)).map((a) => h("li", {}, copyable(a))),
    addresses.filter(isLoopback).map((a) => h("li", {}, copyable(a), h("span", { class: "tag side" }, "this machine only"))));
}

/**
 * Returns the height of a peer. On a busy ledger that number is old when it arrives, so only a peer that lags shows it.
 * @param {number} height @param {number} [expected] unknown until the node has asked its peers
 */
function heightCell(height, expected) {
  if (expected !== undefined && height < expected) {
    return h("span", {}, count(height), h("span", { class: "quiet" }, ` −${count(expected - height)}`));
  }
  if (!traits.byTurns) return count(height);
  return expected === undefined ? h("span", { class: "quiet" }, "asking…") : "in step";
}

/**
 * Lists the connected peers. Those below the expected height lag.
 * @param {Peer[]} connected @param {number} [expected]
 */
function connectedTable(connected, expected) {
  return table("Connected peers", ["Peer", "Found", "Address", "Software", "Height", "Latency", "Connection", "Since"],
    connected.map((p) => [
      h("span", { class: "note", title: p.id },
        glyph([...p.id.slice(-4)].map((c) => c.charCodeAt(0).toString(16)).join(""), 16),
        " ",
        h("b", {}, nodeName(p.agent)),
        " ",
        h("code", {}, short(p.id)),
        p.mesh && h("span", { class: "tag" }, "mesh"),
        lastPenalty(p) && h("span", { class: "tag side" }, "penalized: " + lastPenalty(p)?.reason),
        p.pause_reason && h("span", { class: "tag side" }, "paused: " + p.pause_reason),
        droppedGossip(p)),
      howFound(p),
      h("code", { class: "note" }, p.address || ""),
      h("span", { class: "note" }, (p.agent || "").split(" ")[0] || (p.state === "handshaking" ? "handshaking" : "")),
      heightCell(p.height, expected),
      p.latency_ms === undefined ? "" : duration(p.latency_ms),
      `${TRANSPORTS[p.transport || "other"] || p.transport}, ${p.direction === "inbound" ? "inbound" : "outbound"}`,
      ago(Date.parse(p.since)),
    ]));
}

/**
 * Lists the guests, which have no status, and therefore neither a name nor a height.
 * @param {Peer[]} guests
 */
function guestTable(guests) {
  return table("Guests", ["Guest", "Address", "Software", "Since"],
    guests.map((p) => [
      h("code", { title: p.id }, short(p.id)),
      h("code", { class: "note" }, p.address || ""),
      h("span", { class: "note" }, p.agent || ""),
      ago(Date.parse(p.since)),
    ]));
}

/**
 * Lists each peer once that is not connected, with the reason.
 * @param {Peer[]} others @param {import("./discovery.js").MissingPeer[]} missing
 */
function absentTable(others, missing) {
  const met = others.map((p) => {
    const wanted = missing.find(({ id }) => id === p.id);
    const isOrdinary = p.state === "disconnected" && !lastPenalty(p);
    const why = wanted && p.reason === "closed" ? briefError(wanted) : p.reason;
    const details = [...isOrdinary ? [reason(p)] : [], ...wanted ? missingDetails(wanted) : [`Address: ${p.address || "unknown"}`]];
    return [
      h("span", { class: "note" }, h("b", {}, nodeName(p.agent)), " ", h("code", { title: p.id }, short(p.id))),
      h("span", { class: "tag side" }, p.state),
      h("div", { "data-key": p.id }, fold(isOrdinary && why ? why : reason(p), details), droppedGossip(p)),
      ago(Date.parse(p.since)),
      howFound(p),
    ];
  });
  const unmet = missing.filter((m) => !others.some(({ id }) => id === m.id)).map((m) => [
    h("code", { class: "note", title: m.entry ?? m.id }, m.id ? short(m.id) : m.address ?? m.entry),
    h("span", { class: "tag side" }, "missing"),
    fold(briefError(m), missingDetails(m)),
    "",
    "",
  ]);
  return table("Absent peers", ["Peer", "State", "Why", "When", "Found"], [...met, ...unmet]);
}
