// The names of nodes and miners. Anybody can write any text into a block, so a block's text never stands for its miner.

import { get } from "./api.js";
import { refresher } from "./dom.js";
import { nodeName, short } from "./format.js";

/**
 * @typedef {{id: string, agent?: string, isOwn?: boolean}} NamedNode
 * @typedef {Map<string, string[]>} Names by id: the name of a node, and the end of its id if the name alone could mislead
 */

const MAX_QUOTE = 32; // characters
const OWN_NAME = "this node"; // if it has no other

/**
 * Returns this node and its connected peers, which are the nodes whose names count.
 * @param {import("./api.js").Status | null} status @param {import("./api.js").Peer[]} peers @returns {NamedNode[]}
 */
export function knownNodes(status, peers) {
  const connected = peers.filter((p) => p.state === "connected");
  return status ? [{ id: status.peer_id, agent: status.agent, isOwn: true }, ...connected] : connected;
}

/**
 * Returns the names of those nodes that have one. Nodes choose their own names, so a name gets the end of its node's id
 * if another node has the same name, or if it imitates an id.
 * @param {NamedNode[]} nodes @returns {Names}
 */
export function nodeNames(nodes) {
  const all = nodes.map(({ id, agent, isOwn }) => {
    const name = nodeName(agent).trim().replace(/\s+/g, " ") || (isOwn ? OWN_NAME : ""); // as a browser shows it
    const seen = name.replace(/\p{Default_Ignorable_Code_Point}/gu, "").normalize("NFKC").trim().replace(/\s+/g, " ");
    return { id, name, seen, isOwn };
  });
  return new Map(all.filter(({ seen }) => seen !== "").map(({ id, name, seen, isOwn }) => {
    const others = all.filter((other) => other.id !== id);
    const collides = others.some((other) => other.seen.toLowerCase() === seen.toLowerCase()) || !isOwn && seen.toLowerCase() === OWN_NAME;
    const imitatesID = /\.\.\.|12D3Koo/.test(seen) || others.some((other) => seen.includes(other.id.slice(-8))); // NFKC makes dots of …
    return [id, collides || imitatesID ? [name, `(${short(id)})`] : [name]];
  }));
}

/**
 * Returns the name of a node, or else its short id.
 * @param {string} id @param {Names} [names]
 */
export function nodeLabel(id, names) {
  return names?.get(id)?.join(" ") ?? short(id);
}

/**
 * Returns what to call the miner of a block: the name of its node, or else its short address and the block's text in
 * quotes. The parts are separate, so that a narrow view can cut off one without losing the other. Genesis has none.
 * @param {{miner: string, data?: string}} block @param {Names} names @returns {string[]}
 */
export function minerName({ miner, data }, names) {
  if (miner === "") return [];
  const text = [...(data ?? "").replace(/[“”]/g, '"')]; // so that it cannot close its quotation
  const quote = `“${text.slice(0, MAX_QUOTE).join("")}${text.length > MAX_QUOTE ? "…" : ""}”`;
  return names.get(miner) ?? (data ? [short(miner), quote] : [short(miner)]);
}

/**
 * Calls use with the known nodes now, and again whenever a peer comes or goes, until the signal ends.
 * @param {import("./live.js").Live} live @param {AbortSignal} signal @param {(nodes: NamedNode[]) => void} use
 */
export async function watchNodes(live, signal, use) {
  const load = async () => use(knownNodes(live.status, await get("/v1/peers", signal)));
  const refresh = refresher(1000, signal, load);
  for (const kind of ["peer", "connection"]) live.on(kind, refresh, signal);
  await load().catch(refresh); // a view works without names
}
