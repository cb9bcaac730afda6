// The sentence above every view.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { addressOf } from "../page/address.js";
import { indicatorOf, problems } from "../page/health.js";
import { impactOf } from "../page/impact.js";
import { settledHeight } from "../page/lookup.js";
import { membersOf } from "../page/members.js";
import { describeMargin } from "../page/quorum.js";
import { END, namesOf, statesOf } from "../page/validators.js";

const NAMES = ["north", "east", "south", "west", "fifth", "sixth"];
const OWN = { own: true };
const OFF = { missing: "it has left", connected: false };
const UNSEEN = { connected: false };

/**
 * Returns validators that have the power 1 and are connected, unless their fields say otherwise.
 * @param {Partial<import("../page/api.js").Validator>[]} fields
 * @returns {any}
 */
function validators(...fields) {
  const usual = (/** @type {number} */ i) => ({ address: "address " + i, name: "server", organisation: NAMES[i], power: 1, connected: true });
  return { validators: fields.map((own, i) => ({ ...usual(i), ...own })) };
}

/**
 * Returns a status with these codes. Its sentences are of no use for a decision.
 * @param {string[]} failed @param {string[]} [warnings] @param {string} [cutOff] the code
 * @returns {any}
 */
function status(failed, warnings = [], cutOff = undefined) {
  const checks = (/** @type {string[]} */ codes) => codes.map((code) => ({ name: "check", code, detail: "a text" }));
  return { problems: checks(failed), warnings: checks(warnings), cut_off: cutOff && "a text", cut_off_code: cutOff };
}

const ALL_UP = validators(OWN, {}, {}, {});
const TWO_OFF = validators(OWN, {}, OFF, OFF);
const PAUSED = "Recording is paused because south and west are offline, but new records are kept and will be completed.";

test("an outage names the organisations that are missing", () => {
  for (const [st, all, words] of [
    [status(["validators_missing"], ["validator_missing"]), TWO_OFF, PAUSED],
    [status(["cut_off", "no_blocks"], ["validator_missing"], "no_quorum"), TWO_OFF, PAUSED],
    [status([], [], "no_quorum"), validators(OWN, {}, UNSEEN, UNSEEN), PAUSED],
    [status([], [], "no_quorum"), validators({}, UNSEEN, OFF, OFF), PAUSED], // the votes of east come through north
    [status(["validators_missing"]), validators(OWN, {}, { missing: "no vote" }, OFF), PAUSED.replace("offline", "not voting")],
    [status(["signer_failing"]), validators({}, {}, OWN, OFF), PAUSED.replace("offline", "not voting")],
    [status(["not_voting"]), { ...validators({}, {}, OWN, OFF), silent: "a text" }, PAUSED.replace("offline", "not voting")],
    [status([], ["no_quorum"], "no_peers"), validators(OWN, UNSEEN, UNSEEN, OFF),
      "Recording is paused here, because this node cannot reach east, south and west."],
    [status(["validators_missing"]), null, "Recording is paused because too few validators are voting."],
    [status(["validator_clocks"]), TWO_OFF, "Recording is paused because the validators’ clocks disagree."],
    [status(["writes_paused", "validators_missing"]), TWO_OFF, "Recording is paused here, because this node’s disk is full."],
  ]) {
    const impact = impactOf(st, all);
    assert.deepEqual([impact.recording, impact.words], ["paused", words]);
    assert.ok(words.includes(impact.cause));
  }
});

test("recording is not called paused while a quorum may be at work", () => {
  const westOff = "Recording works, although west is offline.";
  const attention = "Recording works, but this node needs its operator’s attention.";
  for (const [st, all, words] of [
    [status([]), ALL_UP, ""],
    [status([]), validators(OWN, {}, UNSEEN, UNSEEN), ""],
    [status([], ["validator_missing", "peer_unreachable"]), validators(OWN, {}, {}, OFF), westOff],
    [status([], ["validator_missing", "validator_contradicts"]), validators(OWN, {}, { contradicts: true }, OFF), westOff],
    [status([], ["validator_missing"]), validators({ ...OWN, power: 9 }, OFF, OFF, {}), "Recording works, although east and south are offline."],
    [status(["no_peers"], ["no_quorum"], "no_peers"), validators({ ...OWN, power: 9 }, UNSEEN), attention],
    [status(["not_voting"]), { ...ALL_UP, silent: "a text" }, "Recording works, although north is not voting."],
    [status([], ["unknown_recovery"]), ALL_UP, attention],
    [status(["fetching_certificates"]), ALL_UP, "Recording works, and this node is still fetching the certificates of older records."],
    [status(["fetching_certificates", "tls_expired"]), ALL_UP, attention],
    [status([], ["validator_missing"]), validators({}, {}, OFF, OFF), // a node that is no validator need not reach them
      "Records may be delayed, because this node does not hear from south and west."],
    [status([], ["no_quorum"]), ALL_UP, "Records may be delayed, because too few validators answer this node."],
    [status(["catching_up"]), ALL_UP, "This node is catching up with its network, so it may lack the latest records, and new ones may wait."],
    [status([], [], "no_peers"), null, "This node is cut off from its network, so it may lack the latest records, and new ones may not last."],
  ]) {
    const impact = impactOf(st, all);
    assert.deepEqual([impact.words, impact.cause], [words, undefined]);
  }
});

test("each code in the manual gets one sentence without the operator's terms", () => {
  const manual = readFileSync(new URL("../../../docs/health.md", import.meta.url), "utf8");
  const tables = manual.split("\n\n").map((part) => [...part.matchAll(/^\| `(\w+)` \|/gm)].map((row) => row[1]));
  const failures = tables.find((codes) => codes.includes("writes_paused")) ?? [];
  const warnings = tables.find((codes) => codes.includes("organisation_removed")) ?? [];
  assert.ok(failures.length > 20 && warnings.length > 10);
  const unknown = impactOf(status(["of_a_later_release"]), ALL_UP).words;
  for (const st of [...failures.map((code) => status([code])), ...warnings.map((code) => status([], [code]))]) {
    const { words } = impactOf(st, ALL_UP);
    assert.match(words, /^[A-Z][^.]{20,110}\.$/, JSON.stringify(st));
    assert.doesNotMatch(words, /a text|lp2pnode|--|peer/);
    assert.notEqual(words, unknown, JSON.stringify(st));
  }
});

test("the indicator in the header is green only if nothing is wrong", () => {
  for (const [st, all, word, tone] of [
    [status([]), ALL_UP, "live", "live"],
    [status([]), null, "live", "live"],
    [status([]), validators(OWN, {}, {}, OFF), "live", "busy"],
    [status(["catching_up"]), ALL_UP, "live", "busy"],
    [status([], ["organisation_removed"]), ALL_UP, "live", "busy"],
    [status(["validators_missing"]), TWO_OFF, "paused", "wrong"],
    [status(["writes_paused"]), null, "paused", "wrong"],
    [{ ...status([]), ended: { timestamp: 0 } }, ALL_UP, "ended", ""],
  ]) {
    assert.deepEqual(indicatorOf(st, all), { word, tone });
  }
});

test("a sentence has room for four names", () => {
  assert.equal(namesOf(statesOf(validators({}, {}, {}, {}))), "east, north, south and west");
  assert.equal(namesOf(statesOf(validators({}, {}, {}, {}, {}, {}))), "east, fifth, north and 3 others");
  assert.equal(namesOf(statesOf(validators({ organisation: "", name: "" }))), "validator address 0");
});

test("a ledger that has ended raises no alarm about validators", () => {
  const st = { ...status([], [], "no_peers"), ended: { height: 54, hash: "ab", timestamp: new Date(2031, 0, 9, 12).getTime() } };
  const all = validators(OWN, OFF, OFF, OFF, { ...OFF, address: END, power: 2 });
  assert.deepEqual(impactOf(st, all), { recording: "ended", words: "This ledger ended on 2031-01-09, and its records can still be checked." });
  assert.deepEqual(problems(st, all), []);
  assert.match(impactOf({ ...st, ...status(["store_damaged"]) }, all).words, /ended on 2031-01-09, and this node needs/);
});

test("no record is promised once the validators have decided to end the ledger", () => {
  const votes = [{ kind: "end", decided_at: 12 }];
  const decided = "The validators have decided to end this ledger, so it takes no new records, but that is not final yet";
  assert.deepEqual(impactOf({ ...status([]), votes }, ALL_UP), { recording: "paused", words: decided + "." });
  assert.deepEqual(impactOf({ ...status(["validators_missing"]), votes }, TWO_OFF),
    { recording: "paused", words: decided + ", because south and west are offline." });
  assert.equal(impactOf({ ...status([]), votes: [{ kind: "validator", decided_at: 12 }] }, ALL_UP).words, "");
});

test("an open vote to end the ledger is not shown in green", () => {
  const st = { ...status([]), votes: [{ kind: "end" }, { kind: "validator", decided_at: 12 }] };
  assert.deepEqual(impactOf(st, ALL_UP), { recording: "works", words: "Recording works, but a governance vote to end this ledger is open." });
  assert.deepEqual(indicatorOf(st, ALL_UP), { word: "live", tone: "busy" });
});

test("the keyless validator is no member, but its power counts", () => {
  assert.equal(END, addressOf(createHash("sha256").update("lp2p end of ledger").digest()));
  const keyless = { ...OFF, address: END, organisation: "", name: "" };
  const all = validators(OWN, {}, {}, {}, keyless);
  assert.equal(impactOf(status([]), all).words, "");
  assert.deepEqual(problems(status([]), all), []);
  assert.deepEqual(membersOf(statesOf(all), null).map((m) => m.name), ["east", "north", "south", "west"]);
  assert.deepEqual(describeMargin(statesOf(all), {}), { tone: "good", words: "They are a quorum, but none may fail." });
  assert.equal(impactOf(status(["validators_missing"]), validators(OWN, {}, {}, OFF, keyless)).cause, "west is offline");
});

test("a missing pin pauses recording, and one that separates the node from its peers puts it in doubt", () => {
  assert.equal(impactOf(status(["pin_missing"]), null).recording, "paused");
  const split = impactOf(status([], ["pin_split"], "pin_split"), null);
  assert.equal(split.recording, "doubtful");
  assert.match(split.words, /pinned/);
});

test("nothing is settled while the pin is missing", () => {
  const at = (/** @type {object} */ pin) => settledHeight(/** @type {any} */ ({ height: 20, pin }));
  assert.deepEqual([at({ missing: true }), at({ height: 3 })], [0, 15]);
});
