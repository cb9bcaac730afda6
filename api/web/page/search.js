// The search: where a text leads, and the view of the candidates if it can mean several things.

import { get, getBytes, Problem } from "./api.js";
import { fill, h } from "./dom.js";
import { count, short } from "./format.js";
import { joinValue, readHash, trimValue } from "./input.js";
import { storedKey } from "./keys.js";
import { readName } from "./orders.js";
import { traits } from "./traits.js";
import { notA, section, table } from "./ui.js";

/**
 * @typedef {{kind: "block" | "transaction" | "account" | "sha256", id: string, height?: number}} Match
 * @typedef {{matches: Match[], complete: boolean}} Lookup complete is false if the node has reached its bound
 */

const KINDS = {
  block: { label: "block", view: "#/block/" },
  transaction: { label: "transaction", view: "#/tx/" },
  account: { label: "account", view: "#/account/" },
  sha256: { label: "recorded hash", view: "#/records/find/" },
};

/**
 * Returns the hashes and addresses that a text abbreviates.
 * @param {string} text
 * @returns {Promise<Lookup>}
 */
async function lookUp(text) {
  const q = joinValue(text).replace("...", "…");
  const none = { matches: [], complete: true };
  const own = storedKey()?.address; // the node may never have seen it
  if (own && q === short(own)) return { matches: [{ kind: "account", id: own }], complete: true };
  if (!/^(0x)?[0-9a-f]{4,}$|^12D3KooW|…/i.test(q)) return none;
  try {
    return await get("/v1/lookup?" + new URLSearchParams({ q, kind: Object.keys(KINDS).join() }));
  } catch (error) {
    if (error instanceof Problem && error.status === 422) return none;
    throw error;
  }
}

/**
 * Returns what a text can stand for. named is also true if the node has not searched all names yet, because the list
 * of records goes on with that search.
 * @param {string} text
 */
async function candidates(text) {
  /** @type {[Lookup, import("./api.js").RecordPage]} */
  const [lookup, { records, next, behind }] = await Promise.all([
    lookUp(text),
    get("/v1/records?" + new URLSearchParams({ prefix: text, order: "newest", limit: "1" })),
  ]);
  const named = records.length > 0 || Boolean(next) && lookup.matches.length === 0;
  return { ...lookup, named, behind };
}

/** @param {string} text */
function recordsNamed(text) {
  return "#/records/search/" + encodeURIComponent(text);
}

/**
 * Returns the address of the view of a full transaction id, recorded SHA-256 or block hash.
 * @param {string} hash
 */
async function findHash(hash) {
  const tx = await get("/v1/transactions/" + hash);
  if (tx.state !== "unknown") return "#/tx/" + hash;
  if ((await get(`/v1/records/${hash}?limit=1`)).length > 0) return "#/records/find/" + hash;
  try {
    await getBytes("/v1/blocks/" + hash);
    return "#/block/" + hash;
  } catch (error) {
    if (!(error instanceof Problem) || error.status !== 404) throw error;
    return "#/records/find/" + hash; // this view says that there is none
  }
}

/**
 * Returns the address of the view that a search leads to. The height of a block and the name of an organisation win
 * over abbreviations and the names of records.
 * @param {string} text
 */
export async function find(text) {
  const [wanted, joined, hash] = [trimValue(text), joinValue(text), readHash(text)];
  if (/^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/.test(joined)) return "#/account/" + joined;
  if (hash !== "") return findHash(hash);
  const height = /^(\d{1,16}|\d{1,3}([\u202f ,.]\d{3}){1,5})$/.test(wanted) ? wanted.replace(/\D/g, "") : "";
  if (height !== "" && Number(height) <= (await get("/v1/status")).height) return "#/block/" + height;
  if (traits.organisations) {
    /** @type {import("./api.js").Organisations} */
    const { organisations } = await get("/v1/organisations");
    const name = readName(text);
    if (organisations.some((o) => o.name === name)) return "#/organisations/" + name;
  }
  const { matches, complete, named, behind } = await candidates(wanted);
  if (!complete || matches.length + Number(named) > 1) return "#/search/" + encodeURIComponent(wanted);
  if (matches.length === 1) return KINDS[matches[0].kind].view + matches[0].id;
  if (named) return recordsNamed(wanted);
  if (height !== "") return "#/block/" + height; // this view names the height of the tip
  throw notA(wanted, "a height, a hash or an address that this node knows, or the start of a record’s name"
    + (behind ? ", but this node may be out of date" : ""));
}

/**
 * Lists what a text can stand for.
 * @param {HTMLElement} main @param {string} text
 */
export async function show(main, text) {
  const { matches, complete, named } = await candidates(text);
  const rows = matches.map(({ kind, id, height }) => [
    KINDS[kind].label,
    h("a", { class: "hash", href: KINDS[kind].view + id }, h("code", {}, id)),
    height === undefined ? "" : count(height),
  ]);
  fill(main,
    h("h1", { tabindex: "-1" }, "Search"),
    !complete && h("p", { class: "caution" },
      "The search has reached its bound, so there may be other matches. Enter more characters, or the full value."),
    section(`Matches for “${text.slice(0, 70)}”`, "",
      rows.length > 0
        ? table("Matches", ["Kind", "Full value", "Block"], rows)
        : h("p", { class: "quiet" }, "The node has found no hash or address."),
      named && h("p", {}, h("a", { href: recordsNamed(text) }, "Records whose name begins with this text"))));
}
