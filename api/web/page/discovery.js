// The parts of the view Peers that say which peers the node misses, and why.

import { h } from "./dom.js";
import { ago, count, duration, short } from "./format.js";
import { section, table } from "./ui.js";

/**
 * @typedef {{id?: string, source: string, entry?: string, address?: string, error: string, fix: string,
 *   next_attempt: string}} MissingPeer
 * @typedef {{missing: MissingPeer[], interfaces: {name: string, problem?: string}[]}} Discovery
 */

const SOURCES = /** @type {Record<string, string>} */ ({
  validator: "Validator", bootstrap: "Bootstrap peer", mdns: "Announced by mDNS", remembered: "Remembered peer",
});

/** @param {MissingPeer} peer */
function nextAttempt(peer) {
  const seconds = Math.round((Date.parse(peer.next_attempt) - Date.now()) / 1000);
  return seconds > 0 ? `in ${duration(seconds * 1000)}` : "under way";
}

/** @param {Discovery} discovery */
export function missingSection({ missing }) {
  return missing.length > 0 && section("Missing peers", "The node wants these peers, and keeps trying to reach them.",
    table("Missing peers", ["Peer", "Address", "Last error", "Next attempt", "What to do"],
      missing.map((p) => [
        h("span", {}, SOURCES[p.source] ?? p.source, h("br", {}), p.id && h("code", { title: p.id }, short(p.id))),
        h("span", { title: p.entry }, p.address ?? "unknown"),
        h("span", { class: "note" }, p.error),
        nextAttempt(p),
        h("span", { class: "note" }, p.fix),
      ])));
}

/** @param {Discovery} discovery */
export function interfaceSection({ interfaces }) {
  const working = interfaces.filter((i) => !i.problem).map((i) => i.name);
  return interfaces.length > 0 && section("Discovery on the LAN", "Nodes of the same chain find each other by mDNS.",
    h("ul", { class: "plain" },
      working.length > 0 && h("li", {}, `The node uses mDNS on ${working.join(", ")}.`),
      interfaces.filter((i) => i.problem).map((i) => h("li", {}, "mDNS does not work on ", h("b", {}, i.name), `: ${i.problem}.`))));
}

/** @param {import("./api.js").Peer[]} peers */
export function droppedSection(peers) {
  const rows = peers.flatMap((p) => (p.events ?? []).filter((e) => e.event === "dropped").map((e) => [
    h("code", { title: p.id }, short(p.id)),
    h("span", { class: "note" }, [e.reason, e.detail].filter((text) => text).join(": ")),
    count(e.times),
    ago(Date.parse(e.at)),
  ]));
  return rows.length > 0 && section("Dropped gossip", "GossipSub dropped these messages before the node could validate them.",
    table("Dropped gossip", ["Peer", "Why", "Times", "Last"], rows));
}
