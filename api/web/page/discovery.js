// The parts of the view Peers that say which peers the node misses, and why.

import { h } from "./dom.js";
import { ago, duration, plural } from "./format.js";
import { section } from "./ui.js";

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

/**
 * Returns the error of the peer's main address, or else of the first one that was dialled, without that address.
 * @param {MissingPeer} peer
 */
export function briefError({ error, address }) {
  const main = error.startsWith("/") ? error.split("; ").find((part) => part.startsWith(`${address}: `)) : undefined;
  return /^\/\S+: ([^;]+)/.exec(main ?? error)?.[1] ?? error;
}

/**
 * Returns the lines that say why the node wants a peer, why it fails to reach it, and what to do.
 * @param {MissingPeer} peer
 */
export function missingDetails(peer) {
  return [
    `${SOURCES[peer.source] ?? peer.source}, at ${peer.address ?? "an unknown address"}. The next attempt is ${nextAttempt(peer)}.`,
    `Last error: ${peer.error}`,
    `What to do: ${peer.fix}`,
  ];
}

/** @param {Discovery} discovery */
export function interfaceSection({ interfaces }) {
  const working = interfaces.filter((i) => !i.problem).map((i) => i.name);
  return interfaces.length > 0 && section("Discovery on the LAN", "Nodes of the same chain find each other by mDNS.",
    h("ul", { class: "plain" },
      working.length > 0 && h("li", {}, `The node uses mDNS on ${working.join(", ")}.`),
      interfaces.filter((i) => i.problem).map((i) => h("li", {}, "mDNS does not work on ", h("b", {}, i.name), `: ${i.problem}.`))));
}

/**
 * Says which messages of a peer GossipSub has dropped before the node could validate them, if there are any.
 * @param {import("./api.js").Peer} peer
 */
export function droppedGossip({ events = [] }) {
  const dropped = events.filter((e) => e.event === "dropped");
  return dropped.length > 0 && fold(`gossip dropped: ${dropped.at(-1)?.reason}`,
    dropped.map((e) => `${[e.reason, e.detail].filter((text) => text).join(": ")} (${plural(e.times, "time")}, last ${ago(Date.parse(e.at))})`));
}

/**
 * Returns a short reason with its details behind a fold.
 * @param {string} summary @param {string[]} lines
 */
export function fold(summary, lines) {
  return h("details", { class: "why" }, h("summary", {}, summary), lines.map((line) => h("p", {}, line)));
}
