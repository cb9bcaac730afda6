// The names of organisations, and the orders about them and their keys (protocol §12.11).

import { REGISTER } from "./address.js";
import { utf8 } from "./bytes.js";
import { canonical } from "./canonical.js";
import { trimValue } from "./input.js";

/**
 * @typedef {{add?: string, administrator?: string, organisation?: string, signature?: string, revoke?: string,
 *   stolen_since?: number, remove?: string}} Order
 */

const NAME_FORM = "[a-z0-9]([a-z0-9.-]{0,46}[a-z0-9])?";
const ORDER_FORM = new RegExp(`^{("(add|administrator)":"\\w{52}","organisation":"${NAME_FORM}","signature":"[0-9a-f]{128}"`
  + `|"revoke":"\\w{52}"(,"stolen_since":[1-9]\\d{0,15})?|"remove":"${NAME_FORM}")}$`);

/** @param {string} text */
export function isName(text) {
  return new RegExp(`^${NAME_FORM}$`).test(text);
}

/**
 * Reads a name as people type it. Returns "" for any other text, such as the start of an address.
 * @param {string} text
 */
export function readName(text) {
  const name = trimValue(text).replace(/[A-Z]/g, (letter) => letter.toLowerCase());
  return isName(name) && !name.startsWith("12d3koo") ? name : "";
}

/**
 * Returns the order that a transaction is, or null. On a chain without organisations it is only a text.
 * @param {import("./protocol.js").Transaction} tx
 * @returns {Order | null}
 */
export function orderOf({ to, data }) {
  return to === REGISTER && ORDER_FORM.test(data) ? JSON.parse(data) : null;
}

/**
 * Returns what a key signs to belong to an organisation.
 * @param {string} genesis the genesis hash @param {string} organisation
 */
export function requestBytes(genesis, organisation) {
  return utf8(canonical({ chain: genesis, organisation }));
}
