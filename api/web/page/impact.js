// What the state of a node means for somebody who records, in one sentence. This module does not use the document, and
// goes by codes and numbers, never by the node's sentences.

import { clock } from "./format.js";
import { isQuorum, namesOf, powerOf, statesOf } from "./validators.js";

/**
 * @typedef {import("./api.js").Status} Status
 * @typedef {import("./validators.js").ValidatorState} ValidatorState
 * @typedef {object} Impact
 * @property {"works" | "doubtful" | "paused" | "ended"} recording
 * @property {string} words the sentence, or "" if nothing is wrong
 * @property {string} [cause] why records wait, as a clause; only while recording is paused, and will resume
 */

/** These faults keep one node from recording, whatever the others do. The first one that holds is named. */
const NODE_FAULTS = {
  writes_paused: "this node’s disk is full",
  store_refetching: "this node is replacing its damaged copy of the records",
  store_wrong: "this node’s copy of the records is damaged",
  store_unreadable: "this node cannot read its copy of the records",
  pin_missing: "this node does not have the block that its operator has pinned",
  ledger_stuck: "this node needs a restart",
  needs_upgrade: "this node needs an upgrade",
  group_open: "this node lacks the member list of its network",
  duplicate_key: "another machine runs with this node’s key",
};

/** These say why no record becomes final, unless absent validators explain that. */
const STALLS = {
  validators_missing: "too few validators are voting",
  late_blocks: "blocks reach the validators too late",
  no_final_block: "the validators do not agree on a block",
  no_blocks: "no new blocks arrive",
};

const CATCHING_UP = "This node is catching up with its network, so it may lack the latest records, and new ones may wait.";
const WRONG_CLOCK = "Records may be delayed, because a clock is wrong.";

/** With these problems, a record may or may not be completed. */
const DOUBTS = {
  catching_up: CATCHING_UP,
  awaits_trust: CATCHING_UP,
  store_incomplete: CATCHING_UP,
  disk_low: "This node’s disk is almost full, so it may pause recording at any moment.",
  no_member_list: "Records may be delayed, because this node has not been admitted to its network yet.",
  records_left_out: "Some records are delayed, because the validators leave them out of their blocks.",
  clock_wrong: WRONG_CLOCK,
  future_tip: WRONG_CLOCK,
  rule_panicked: "This node cannot follow its network because of a fault in its program, so it may lack the latest records.",
  pin_split: "Other nodes follow a chain without the block that this node has pinned, so they do not get its new records.",
  mining_paused: "Records may be delayed, because this node has paused its mining.",
};

/** These checks can fail while the node records. */
const HARMLESS = ["tls_expired", "tls_not_yet_valid", "store_damaged", "not_voting", "signer_failing", "no_peers",
  "fetching_certificates"];

/** @param {Record<string, string>} table @param {Set<string | undefined>} codes */
function firstOf(table, codes) {
  return Object.entries(table).find(([code]) => codes.has(code))?.[1];
}

/** @param {string} cause @param {string} [more] @returns {Impact} */
function paused(cause, more = "") {
  return { recording: "paused", cause, words: `Recording is paused because ${cause}${more}.` };
}

/** @param {string} cause @returns {Impact} */
function pausedHere(cause) {
  return { recording: "paused", cause, words: `Recording is paused here, because ${cause}.` };
}

/** @param {ValidatorState[]} absent */
function describeAbsent(absent) {
  const verb = absent.length === 1 ? "is" : "are";
  return `${namesOf(absent)} ${verb} ${absent.some(({ validator }) => validator.connected) ? "not voting" : "offline"}`;
}

/**
 * Returns the validators whose votes this node lacks, and whether the others are still a quorum. A missing connection
 * counts only on a node that is cut off, because votes also come through other peers.
 * @param {ValidatorState[]} all @param {Set<string | undefined>} codes @param {boolean} isCutOff
 */
function absenceOf(all, codes, isCutOff) {
  const real = all.filter(({ state }) => state !== "keyless");
  const leavesQuorum = (/** @type {ValidatorState[]} */ absent) => isQuorum(powerOf(real) - powerOf(absent), all);
  const silent = real.filter(({ validator, state }) => validator.missing || state === "away" || state === "silent");
  const blamesConnections = isCutOff && (codes.has("no_peers") || leavesQuorum(silent));
  const absent = real.filter((v) => silent.includes(v) || blamesConnections && !v.validator.connected);
  return { absent, isShort: absent.length > 0 && !leavesQuorum(absent) };
}

/**
 * Returns the impact of a problem that keeps every record from being completed, if the node has found one.
 * @param {Status} st @param {ValidatorState[]} all @param {Set<string | undefined>} codes
 */
function outageOf(st, all, codes) {
  const fault = firstOf(NODE_FAULTS, codes);
  if (codes.has("conflict")) return paused("the validators have finalized two different histories");
  if (fault) return pausedHere(fault);
  if (st.problems?.some((p) => p.code === "unknown_recovery")) { // as a warning, it is only a peer's claim
    return pausedHere("this node has not adopted the recovery that another node follows");
  }
  if (codes.has("validator_clocks")) return paused("the validators’ clocks disagree");

  const isCutOff = codes.has("no_peers") || codes.has("cut_off") || st.cut_off_code === "no_quorum";
  const { absent, isShort } = absenceOf(all, codes, isCutOff);
  const stall = firstOf(STALLS, codes);
  const isOwnVoteLacking = absent.some(({ validator }) => validator.own); // its check then hides a stall
  if (isShort && isCutOff && isQuorum(powerOf(absent), all)) { // they may be recording without this node
    return pausedHere(`this node cannot reach ${namesOf(absent)}`);
  }
  if (isShort && (stall || isCutOff || isOwnVoteLacking)) {
    return paused(describeAbsent(absent), ", but new records are kept and will be completed");
  }
  if (stall) return paused(stall);
  return codes.has("cut_off") ? pausedHere("this node reaches too few validators") : undefined;
}

/**
 * Returns why a record may be delayed although the node has found no outage, or "".
 * @param {Status} st @param {ValidatorState[]} all @param {Set<string | undefined>} codes
 */
function doubtOf(st, all, codes) {
  const { absent, isShort } = absenceOf(all, codes, codes.has("no_quorum"));
  const doubt = firstOf(DOUBTS, codes);
  if (doubt) return doubt;
  if (isShort) return `Records may be delayed, because this node does not hear from ${namesOf(absent)}.`;
  // A node without peers that gets here is a quorum by itself.
  if (codes.has("no_quorum") && !codes.has("no_peers")) return "Records may be delayed, because too few validators answer this node.";
  if (st.cut_off && all.length === 0) {
    return "This node is cut off from its network, so it may lack the latest records, and new ones may not last.";
  }
  const isUnknown = st.problems?.some((p) => !HARMLESS.includes(p.code ?? ""));
  return isUnknown ? "Records may be delayed, because this node has a problem." : "";
}

/**
 * Reports whether the validators have decided to end the ledger. No transaction after that vote will be completed.
 * @param {Status | null} st
 */
export function isEnding(st) {
  return Boolean(st?.votes?.some((vote) => vote.kind === "end" && vote.decided_at));
}

/**
 * Returns what a node's state means for recording. It says that recording is paused only if the node itself has found
 * that, because a validator that seems absent may still vote through other peers.
 * @param {Status} st @param {import("./api.js").Validators | null} validators @returns {Impact}
 */
export function impactOf(st, validators) {
  if (st.ended) {
    const rest = st.problems?.length ? "this node needs its operator’s attention" : "its records can still be checked";
    return { recording: "ended", words: `This ledger ended on ${clock(st.ended.timestamp).split(" ")[0]}, and ${rest}.` };
  }
  const all = statesOf(validators, st);
  const codes = new Set([...st.problems ?? [], ...st.warnings ?? []].map((c) => c.code));
  if (st.cut_off) codes.add(st.cut_off_code);
  if (codes.has("organisation_removed")) { // it explains why the node is cut off, and waiting does not help
    return { recording: "doubtful", words: "The validators have removed this node’s organisation, whose keys cannot record any more." };
  }
  const outage = outageOf(st, all, codes);
  if (isEnding(st)) {
    const words = `The validators have decided to end this ledger, so it takes no new records, but that is not final yet${outage ? ", because " + outage.cause : ""}.`;
    return { recording: "paused", words };
  }
  if (outage) return outage;
  const doubt = doubtOf(st, all, codes);
  if (doubt) return { recording: "doubtful", words: doubt };

  const { absent } = absenceOf(all, codes, false);
  if (absent.length > 0) return { recording: "works", words: `Recording works, although ${describeAbsent(absent)}.` };
  const isFetching = codes.delete("fetching_certificates"); // that ends by itself
  const needsOperator = codes.size > 0 || st.duplicate || st.time_warning || all.some(({ state }) => state === "equivocated");
  if (needsOperator) return { recording: "works", words: "Recording works, but this node needs its operator’s attention." };
  if (isFetching) return { recording: "works", words: "Recording works, and this node is still fetching the certificates of older records." };
  const mayEnd = st.votes?.some((vote) => vote.kind === "end");
  return { recording: "works", words: mayEnd ? "Recording works, but a governance vote to end this ledger is open." : "" };
}
