// The name and the state of each validator.

import { count, short } from "./format.js";

/**
 * @typedef {import("./api.js").Validator} Validator
 * @typedef {"working" | "unheard" | "away" | "missing" | "silent" | "equivocated" | "keyless"} State
 * @typedef {{validator: Validator, state: State}} ValidatorState
 */

// The node calls a validator missing only after a minute. Until then, one that has left is "away".
const AWAY_MS = 10_000;
const IN_FLIGHT_MS = 2000; // the last votes of a validator that has stopped may still arrive through other peers
const NAMED = 4; // validators that a sentence names at most

/** Validators end a ledger by electing this address, which has no key. Its power counts, but it is nobody's node. */
export const END = "12D3KooWEHwGKDukSwWGA1ZkoDERY257S3UEqfNE87mGTjuxXnDd";

/** @param {Validator} v */
export function nameOf(v) {
  return v.organisation || v.name || short(v.address);
}

/**
 * Returns the names of some validators for a sentence, such as "east, south and west".
 * @param {ValidatorState[]} list
 */
export function namesOf(list) {
  const names = list.map(({ validator: v }) => (v.organisation || v.name ? "" : "validator ") + nameOf(v))
    .sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  const last = names.length > NAMED ? `${count(names.splice(NAMED - 1).length)} others` : names.pop() ?? "";
  return names.length === 0 ? last : `${names.join(", ")} and ${last}`;
}

/** @param {ValidatorState[]} list */
export function powerOf(list) {
  return list.reduce((sum, { validator }) => sum + validator.power, 0);
}

/** @param {number} power @param {ValidatorState[]} all */
export function isQuorum(power, all) {
  return 3 * power > 2 * powerOf(all);
}

/** @param {Validator} v */
function lastVote(v) {
  return v.last_vote ? Date.parse(v.last_vote) : 0;
}

/**
 * Returns the validators with their states. Votes come through other peers too, so a validator without a connection works
 * if it has voted since the connection ended, and keeps up with the others. Nobody votes on an idle chain, so the age of
 * a vote shows nothing by itself. A validator is "unheard" while the node has no sign either way.
 * @param {import("./api.js").Validators | null} all @param {import("./api.js").Status | null} [status]
 * @returns {ValidatorState[]}
 */
export function statesOf(all, status) {
  if (!all) return [];
  const cannotSign = [...status?.problems ?? [], ...status?.warnings ?? []].some(({ code }) => code === "signer_failing");
  const newest = Math.max(...all.validators.map(lastVote));
  /** @type {(v: Validator) => State} */
  const stateOf = (v) => {
    if (v.address === END) return "keyless";
    if (v.contradicts) return "equivocated";
    if (v.missing) return "missing";
    if (v.own && (all.silent || cannotSign)) return "silent";
    if (v.connected) return "working";
    const hasLeft = v.disconnected !== undefined && lastVote(v) < Date.parse(v.disconnected) + IN_FLIGHT_MS;
    if (hasLeft || newest - lastVote(v) > AWAY_MS) return "away";
    return v.last_vote ? "working" : "unheard";
  };
  return all.validators.map((validator) => ({ validator, state: stateOf(validator) }));
}
