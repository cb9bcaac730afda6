// What a check concludes: a result, a code for programs, and words for people. Results and codes are those of package
// record.

/**
 * @typedef {{result: string, code: string, summary: string, basis: string, onRecord?: string, by?: string,
 *   organisation?: string, status?: string, notice?: string, uncompared?: boolean,
 *   witnessed?: import("./witness.js").Witnessed}} Conclusion onRecord is the predicate of a proved record, with its
 *   reservations. by, organisation and witnessed are set if they are proved. status and notice say what became of it.
 *   With uncompared, the user has not given the content that it stands for.
 */

export const [VALID, NOT_VALID, NOT_PROVED] = ["VALID", "NOT VALID", "NOT PROVED YET"];

/** The code of a proved record is the first of these that applies, or else "valid". */
const RESERVATIONS = [
  "stolen", "withdrawn", "replaced", "log_forked", "log_goes_on", "status_unknown", "erased", "excluded",
  "ambiguous_path", "other_name", "not_compared", "node_silent", "valid",
];

/** @type {(code: string, summary: string, basis?: string) => Conclusion} */
export const notValid = (code, summary, basis = "") => ({ result: NOT_VALID, code, summary, basis });

/** @type {(code: string, summary: string, basis?: string) => Conclusion} */
export const notProved = (code, summary, basis = "") => ({ result: NOT_PROVED, code, summary, basis });

/** @type {(by: string, basis: string) => Conclusion} */
export const provedBy = (by, basis) => ({ result: VALID, code: "valid", summary: "", basis, by, onRecord: `on record by ${by}` });

/**
 * Adds sentences to the basis.
 * @param {Conclusion} found @param {...(string | false)} sentences
 */
export function explain(found, ...sentences) {
  found.basis = [found.basis, ...sentences].filter((sentence) => sentence).join(" ");
}

/**
 * Notes a reservation about a proved record.
 * @param {Conclusion} found @param {string} code
 */
export function reserve(found, code) {
  if (found.result === VALID && RESERVATIONS.indexOf(code) < RESERVATIONS.indexOf(found.code)) found.code = code;
}

/**
 * Notes a reservation, and adds it to the first line.
 * @param {Conclusion} found @param {string} code @param {string} clause
 */
export function qualify(found, code, clause) {
  found.onRecord += `, but ${clause}`;
  reserve(found, code);
}

/**
 * Writes the summary of a proved record.
 * @param {Conclusion} found @param {string} what @param {string} except @param {boolean} compared
 */
export function sayProved(found, what, except, compared) {
  const apart = found.onRecord?.includes(", but ") && except.startsWith(", except "); // it is no exception from that reservation
  found.summary = `${what} was ${found.onRecord}${apart ? "; it is proved" + except.slice(1) : except}`;
  if (compared || found.result !== VALID) return;
  found.summary += "; no file was compared";
  found.uncompared = true;
  reserve(found, "not_compared");
}

/** @param {Conclusion} found */
export function firstLine({ result, summary }) {
  return `${result}: ${summary}.`;
}

/**
 * Returns the class that gives a conclusion its colour.
 * @param {Conclusion} found
 */
export function toneOf({ result, code }) {
  if (result === VALID) return code === "valid" ? "valid" : "reserved";
  return result === NOT_VALID ? "invalid" : "unproved";
}
