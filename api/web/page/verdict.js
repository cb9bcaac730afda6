// The verdict on a checked receipt. It passes the vectors of package record.

import { REGISTER } from "./address.js";
import { fileOf, utc } from "./format.js";
import { joinValue } from "./input.js";
import { readName } from "./orders.js";

/**
 * @typedef {import("./receipt.js").Verdict} Verdict
 * @typedef {import("./receipt.js").Receipt} Receipt
 * @typedef {{name: string, sha256: string, size: number}} ChosenFile a file that the user compares with the record
 * @typedef {{hash: string, place: string, final?: boolean, required?: boolean}} Known the hash that somebody has at
 *   the tip's height, or "", and where. If it is required, a certificate does not replace it.
 * @typedef {{state: "valid" | "unproved" | "invalid", words: string, basis: string, by?: string, notice?: string,
 *   status?: string, organisation?: string, differences?: import("./compare.js").Difference[]}} Conclusion notice and
 *   status say what became of a valid record. by and organisation are set if they are proved.
 * @typedef {{id: string, height: number, timestamp: number, settled: boolean, withdrawal?: boolean}} Successor
 * @typedef {{status: string, successor?: Successor, latest?: Successor, stolen_since?: number}} Standing a node's word
 *   on what became of a record
 */

const MAX_BEHIND_MS = 10000;

/** @type {(why: string, basis?: string) => Conclusion} */
export const notValid = (why, basis = "") => ({ state: "invalid", words: `NOT VALID: ${why}.`, basis });

/** @type {(why: string, basis: string) => Conclusion} */
export const notProved = (why, basis) => ({ state: "unproved", words: `NOT PROVED YET: ${why}.`, basis });

/** @param {Verdict} v */
function askForRecovery(v) {
  return `Ask an operator for the hash of the recovery. If it is ${v.unaccepted.join(" and ")}, `
    + "enter it below the genesis file.";
}

/**
 * Returns by when the record existed, and why. One validator can date blocks back, so on a chain with
 * validators only a certificate proves a date.
 * @param {Verdict} v @param {Receipt} r
 */
function provenTime(v, { header, tip, finality }) {
  const date = (/** @type {number} */ ms) => utc(Math.ceil(ms / 1000) * 1000);
  if (v.final) {
    return [date(tip.timestamp + MAX_BEHIND_MS), `The validators of the chain made block ${tip.height} final. `
      + `The time is that of this block plus ${MAX_BEHIND_MS / 1000} s, because validators vote for no older block. `
      + "Validators of release 43feaf4 do not check this."];
  }
  // Blocks by turns have difficulty 1 and nonce 0, also if somebody removes their signatures.
  if (v.genesis ? v.genesis.validators : finality || tip.difficulty === 1 && tip.nonce === 0) {
    return [`block ${tip.height}`, `Its producer dated it ${date(tip.timestamp)}, which is not proved. `
      + (v.unaccepted.length > 0 ? askForRecovery(v)
        : `To prove a date, ${finality ? "choose the genesis file" : "get a receipt that validators have signed"}.`)];
  }
  return [date(tip.timestamp),
    `The time holds if at least one miner of blocks ${header.height} to ${tip.height} had the right time.`
    + (v.genesis ? "" : " It also assumes a chain without validators, which the receipt does not show. "
      + "To check that, choose the genesis file.")];
}

/**
 * Reports whether another receipt of the transaction would name an organisation, although this one does not.
 * @param {Verdict} v
 */
function lacksName({ organisation, genesis, receipt }) {
  return organisation === "" && Boolean(genesis?.organisations) && receipt?.transaction.to !== REGISTER;
}

/**
 * Returns the conclusion if the receipt contradicts who must have written the record, or null.
 * @param {Verdict} v @param {Receipt} r @param {string} from an address, a name, or ""
 */
function wrongSender(v, r, from) {
  const [name, key] = [readName(from), joinValue(from)];
  if (name === "") return key === "" || key === r.transaction.from ? null : notValid(`the record is not from ${key}`);
  if (!v.genesis || name === v.organisation || lacksName(v)) return null;
  return notValid(`the record is not from ${name}`,
    v.organisation ? `The receipt names ${v.organisation} as its organisation.`
      : v.genesis.organisations ? "The transaction is an order to the register, and no record."
        : `Chain ${v.genesis.name} has no organisations. Its records are from keys.`);
}

/**
 * Adds the organisation to a valid conclusion, or how to prove it.
 * @param {Conclusion} found @param {Verdict} v @param {string} name that the user demands, or ""
 * @returns {Conclusion}
 */
function withOrganisation(found, v, name) {
  const { organisation } = v;
  const words = found.words.slice(0, -1);
  if (organisation) return { ...found, organisation, words: `${words}, from ${organisation}.` };
  let { basis } = found;
  if (lacksName(v)) {
    basis += ` The receipt does not prove the organisation of its sender. Get one that does: lp2pnode receipt ${v.id}`;
  } else if (!v.genesis && (name || v.receipt?.writer)) {
    basis += " To prove the organisation of its sender, choose the genesis file.";
  }
  if (name === "") return { ...found, basis };
  return { ...notProved(`${words.replace("VALID: ", "")}, but it is not proved that it is from ${name}`, basis), by: found.by };
}

/**
 * Returns the conclusion in one sentence. Anybody can forge a consistent receipt, so only the
 * comparison of its tip with something trusted proves it. basis says with what.
 * @param {Verdict} v
 * @param {string} trustedHash the hash that the user entered; "" for none
 * @param {Known | null} [known]
 * @param {ChosenFile | import("./folder.js").Folder | null} [file]
 * @param {string} [from] the address or organisation that must have written the record, as the user has entered it
 * @returns {Conclusion}
 */
export function conclude(v, trustedHash, known = null, file = null, from = "") {
  const r = v.receipt;
  if (!v.consistent || !r) {
    return notValid(`this check fails: ${v.steps.filter((s) => s.outcome === "invalid").pop()?.title}`);
  }
  const { header, tip, transaction } = r;
  const recorded = fileOf(transaction.data);
  if (file && "entries" in file) return notValid(`${file.name} is a folder, but this is not the receipt file of an archive`);
  if (file && !recorded) return notValid(`the record is a text, not the file ${file.name}`);
  if (file && recorded && (file.sha256 !== recorded.sha256 || file.size !== recorded.size)) {
    return notValid(`${file.name} is not the file on record`);
  }
  const wrong = wrongSender(v, r, from);
  if (wrong) return wrong;
  /** @type {(basis: string, time?: string[]) => Conclusion} */
  const valid = (basis, [by, why] = provenTime(v, r)) => withOrganisation({
    state: "valid", words: `VALID: ${file ? file.name + " was " : ""}on record by ${by}.`, basis: `${basis} ${why}`, by,
  }, v, readName(from));
  if (trustedHash === tip.hash) return valid(`Block ${tip.height} has the hash that you entered.`);
  if (trustedHash === header.hash) {
    return valid(`Block ${header.height} has the hash that you entered.`,
      [`block ${header.height}`, `Block ${tip.height} and its date are not proved.`]);
  }
  if (trustedHash !== "") {
    return notValid(`block ${tip.height} of this receipt does not have the hash that you entered`,
      `If your block comes after block ${header.height}, any node of the chain makes the right receipt: `
        + `lp2pnode receipt ${v.id} --at ${trustedHash} --out new-receipt.json`);
  }
  if (known?.hash === tip.hash) {
    const open = v.genesis?.validators && !known.final && !v.final;
    return valid(`Block ${tip.height} of the receipt is in ${known.place}${open ? ", but not final yet" : ""}.`);
  }
  if (known?.hash && (known.final || !v.final)) {
    return notValid(`there is another block ${tip.height} in ${known.place}`);
  }
  if (v.final && !known?.required) {
    return valid("This depends on the genesis file. To rule out keys of former validators, compare the hash below.");
  }
  if (v.unaccepted.length > 0) {
    return notProved("the validators of this chain were replaced by a recovery", askForRecovery(v));
  }
  return notProved(known ? `block ${tip.height} was not found in ${known.place}` : "anybody can make such a receipt",
    `${r.finality ? "Choose the chain’s genesis file, or compare" : "Compare"} the hash below with somebody you trust.`);
}

/**
 * Adds what became of a valid record. It was on record all the same, so the conclusion stays valid.
 * @param {Conclusion} found @param {Standing | null} standing null if no node has said
 * @returns {Conclusion}
 */
export function withStanding(found, standing) {
  if (found.state !== "valid") return found;
  if (!standing) {
    return { ...found, status: "unknown", notice: "This page cannot know whether the issuer replaced or withdrew the "
      + `record later${found.organisation ? ", or reported its key as stolen" : ""}. `
      + "Only a node of its chain that is up to date knows that." };
  }
  if (standing.status === "stolen") {
    return {
      ...found, status: "stolen", words: `${found.words.slice(0, -1)}, but its key was reported stolen for that time.`,
      notice: `Its organisation has reported the key as stolen since block ${standing.stolen_since}. `
        + "Ask the organisation whether it wrote the record.",
    };
  }
  const { status, successor, latest } = standing;
  if (!successor) {
    return { ...found, status, notice: "The node has no later record by which its issuer replaced or withdrew it." };
  }
  const when = (/** @type {Successor} */ s) => `on ${utc(Math.ceil(s.timestamp / 1000) * 1000)} with transaction ${s.id} `
    + `in block ${s.height}${s.settled ? "" : ", which is not final yet"}.`;
  const last = !latest || latest.id === successor.id ? ""
    : ` The issuer’s last ${latest.withdrawal ? "record about the subject is a withdrawal," : "version came"} ${when(latest)}`;
  return {
    ...found, status, words: `${found.words.slice(0, -1)}, but its issuer has ${status} it.`,
    notice: `It was ${status} ${when(successor)}${last}`,
  };
}
