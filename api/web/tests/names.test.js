// What the views call nodes and miners, and what they say about peers and the topic blocks.

import assert from "node:assert/strict";
import { test } from "node:test";

import { briefError } from "../page/discovery.js";
import { containerAdvice } from "../page/join.js";
import { knownNodes, minerName, nodeNames } from "../page/names.js";
import { howFound } from "../page/peers.js";
import { topicSummary } from "../page/topic.js";

const [A, B, C] = ["RGhCah6a", "oaMtimQ5", "4kx6nXTN"].map((end) => "12D3KooW" + "x".repeat(36) + end);

/** @param {string} id @param {string} name */
function node(id, name) {
  return { id, agent: `lp2pnode/1.0 ${name}`.trim() };
}

/** @param {string} miner @param {string} data @param {import("../page/names.js").NamedNode[]} nodes */
function shown(miner, data, nodes) {
  return minerName({ miner, data }, nodeNames(nodes)).join(" ");
}

test("a miner has the name of its node, and never that of its block's text", () => {
  const nodes = [node(A, "anna at home"), node(B, "")];
  assert.equal(shown(A, "20.5 C", nodes), "anna at home");
  assert.equal(shown(B, "bob", nodes), "…oaMtimQ5 “bob”");
  assert.equal(shown(C, "anna at home", nodes), "…4kx6nXTN “anna at home”");
  assert.equal(shown(C, "", nodes), "…4kx6nXTN");
  assert.equal(shown(C, "🐌".repeat(33), nodes), `…4kx6nXTN “${"🐌".repeat(32)}…”`);
  assert.equal(shown(C, "x”, by anna, “y", nodes), '…4kx6nXTN “x", by anna, "y”');
  assert.equal(shown("", "", nodes), "");
});

test("only this node and its connected peers lend their names", () => {
  const status = /** @type {any} */ ({ peer_id: A, agent: "lp2pnode/1.0 anna" });
  for (const state of ["connected", "handshaking", "disconnected", "refused"]) {
    const nodes = knownNodes(status, /** @type {any} */ ([{ ...node(B, "anna"), state }]));
    const want = state === "connected" ? ["anna (…RGhCah6a)", "anna (…oaMtimQ5)"] : ["anna", "…oaMtimQ5"];
    assert.deepEqual([A, B].map((id) => shown(id, "", nodes)), want, state);
  }
});

test("a name gets the end of its id only if it collides or imitates an id", () => {
  for (const [name, isMarked] of /** @type {[string, boolean][]} */ ([
    ["anna", false], ["安娜", false], ["bob.", false], ["RGhCah6a", false],
    ["bob", true], ["bob\ufe0f", true], ["ｂob", true], ["BOB", true], ["…abc", true], ["abc...", true], ["12D3KooW", true], ["desk oaMtimQ5", true], ["4kx6nXTN", true],
  ])) {
    assert.equal(shown(A, "", [node(A, name), node(B, "bob"), node(C, "")]), isMarked ? `${name} (…RGhCah6a)` : name);
  }
  assert.equal(shown(A, "", [node(A, "anna"), node(A, "anna")]), "anna", "a node does not collide with itself");
  assert.equal(shown(A, "", [node(A, " desk  7"), node(B, "desk 7")]), "desk 7 (…RGhCah6a)", "a browser collapses spaces");
});

test("a peer says how it was found", () => {
  const found = ["mdns", "bootstrap", "peer", "book", "inbound", undefined].map((found_by) => howFound(/** @type {any} */ ({ found_by })));
  assert.deepEqual(found, ["by mDNS", "by --bootstrap", "through another peer", "in the peer book", "it dialled first", ""]);
  const announced = ["inbound", "bootstrap"].map((found_by) => howFound(/** @type {any} */ ({ found_by, seen_by_mdns: true })));
  assert.deepEqual(announced, ["by mDNS", "by --bootstrap"]);
});

test("the line on the topic has the outcomes, and the rule and the peer of the last rejection", () => {
  const line = (/** @type {unknown} */ blocks_topic) => topicSummary(/** @type {any} */ ({ blocks_topic }), [node(A, "anna")], 5000);
  const from = (/** @type {string | undefined} */ agent) =>
    line({ accept: 212, reject: 1, last_rejection: { rule: "hash", peer: B, agent, at: new Date(0).toISOString() } });
  assert.equal(line(undefined), "");
  assert.match(line({ accept: 1, reject: 0 }), /accepted 1 block from the gossip topic “blocks” and rejected 0\.$/);
  const last_drop = { reason: "balance", at: new Date(0).toISOString() };
  assert.match(line({ accept: 3, reject: 0, dropped: 4, dropped_after_relay: 1, last_drop }), /accepted 2 blocks .* dropped 4 .* 5\.0 s ago, for the reason “balance”\.$/);
  assert.match(from("lp2pnode/1.0 mallory"), /212 blocks .* rejected 1\. .* rule “hash”, and came from mallory \(…oaMtimQ5\) 5\.0 s ago\.$/);
  assert.match(from("lp2pnode/1.0 anna"), /from anna \(…oaMtimQ5\) /);
  assert.match(from(undefined), /from …oaMtimQ5 /);
});

test("an absent peer gets the error of its main address", () => {
  const error = "/ip4/10.8.0.2/tcp/1: unreachable; /ip4/192.0.2.1/tcp/10: timeout; /ip4/192.0.2.1/tcp/1: refused";
  const brief = (/** @type {unknown} */ peer) => briefError(/** @type {any} */ (peer));
  assert.equal(brief({ error, address: "/ip4/192.0.2.1/tcp/1" }), "refused");
  assert.equal(brief({ error }), "unreachable");
  assert.equal(brief({ error: "no such host; try again", address: "/dns4/example.org/tcp/1" }), "no such host; try again");
});

test("only the address of a container comes with advice for other machines", () => {
  /** @param {string} ip @param {boolean} inContainer */
  const advice = (ip, inContainer) =>
    containerAdvice(/** @type {import("../page/api.js").Status} */ ({ addresses: [`/ip4/${ip}/tcp/9470`], container_address: inContainer }));
  assert.match(advice("172.19.0.3", true), /published port/);
  assert.equal(advice("172.19.0.3", false), "");
  assert.equal(advice("127.0.0.1", true), "");
});
