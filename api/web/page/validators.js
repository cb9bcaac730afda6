// The name and the state of each validator.

import { short } from "./format.js";

/**
 * @typedef {import("./api.js").Validator} Validator
 * @typedef {"working" | "away" | "missing" | "silent" | "equivocated"} State
 * @typedef {{validator: Validator, state: State}} ValidatorState
 */

// The node calls a validator missing only after a minute. Until then, one that has left is "away".
const AWAY_MS = 10_000;

/** @param {Validator} v */
export function nameOf(v) {
  return v.organisation || v.name || short(v.address);
}

/** @param {Validator} v */
function lastVote(v) {
  return v.last_vote ? Date.parse(v.last_vote) : 0;
}

/**
 * Returns the validators with their states. Nobody votes on an idle chain, and votes come through other peers too, so
 * neither an old vote nor a missing connection shows anything by itself.
 * @param {import("./api.js").Validators | null} all
 * @returns {ValidatorState[]}
 */
export function statesOf(all) {
  if (!all) return [];
  const newest = Math.max(...all.validators.map(lastVote));
  /** @type {(v: Validator) => State} */
  const stateOf = (v) => {
    if (v.contradicts) return "equivocated";
    if (v.missing) return "missing";
    if (v.own && all.silent) return "silent";
    return !v.connected && newest - lastVote(v) > AWAY_MS ? "away" : "working";
  };
  return all.validators.map((validator) => ({ validator, state: stateOf(validator) }));
}
