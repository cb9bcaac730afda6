// The table of a ledger's members, with a row for each organisation and each validator.

import { h } from "./dom.js";
import { short } from "./format.js";
import { organisationLink } from "./senders.js";
import { moment, table } from "./ui.js";
import { nameOf } from "./validators.js";

/**
 * @typedef {import("./validators.js").ValidatorState} ValidatorState
 * @typedef {{name: string, admission?: "admitted" | "proposed" | "removed", isDeciding?: boolean, node?: ValidatorState}} Member
 *   admission is that of its organisation, and node is its validator; a member has at least one of them. isDeciding is
 *   set while the last vote on its organisation is not final
 */

const STATES = {
  working: { label: "online", tone: "good" },
  unheard: { label: "not heard from yet", tone: "" },
  away: { label: "not connected", tone: "busy" },
  missing: { label: "missing", tone: "wrong" },
  silent: { label: "does not vote", tone: "wrong" },
  equivocated: { label: "has equivocated", tone: "wrong" },
  keyless: { label: "", tone: "" }, // it has no row
};

const ADMISSIONS = { admitted: "may record", proposed: "awaits admission", removed: "removed" };

/**
 * Returns the members by name. A validator shares the row of the organisation that has founded the ledger with it, or
 * whose name it bears.
 * @param {ValidatorState[]} validators @param {import("./api.js").Organisations | null} register
 */
export function membersOf(validators, register) {
  /** @type {Map<string, Member>} */
  const organisations = new Map();
  for (const { organisation: name, administrator } of register?.proposals ?? []) {
    if (administrator) organisations.set(name, { name, admission: "proposed" });
  }
  for (const { name, administrator } of register?.organisations ?? []) {
    const isDeciding = register?.decided?.some((vote) => vote.organisation === name);
    organisations.set(name, { name, admission: administrator ? "admitted" : "removed", isDeciding });
  }
  const members = [...organisations.values()];
  const isFounder = (/** @type {ValidatorState} */ node) => Number(Boolean(node.validator.organisation));
  const real = validators.filter(({ state }) => state !== "keyless");
  for (const node of real.sort((a, b) => isFounder(b) - isFounder(a))) { // anybody can bear any name
    const name = nameOf(node.validator);
    const member = organisations.get(name);
    if (member && !member.node) member.node = node;
    else members.push({ name, node });
  }
  return members.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

/** @param {ValidatorState} node */
function stateCell({ validator, state }) {
  const isIndirect = state === "working" && !validator.connected;
  const { label, tone } = isIndirect ? { label: "votes through others", tone: "" } : STATES[state];
  return h("span", { "data-state": state },
    h("span", { class: "light " + tone }, label),
    validator.conflicting_blocks && h("small", { class: "wrong" }, "signs conflicting blocks"),
    state !== "working" && validator.last_vote && h("small", {}, "last vote ", moment(validator.last_vote)));
}

/** @param {Member} member */
function nameCell({ name, admission, node }) {
  const v = node?.validator;
  return h("span", {},
    admission ? organisationLink(name) : h("b", { title: v?.address }, name),
    v?.own && [" ", h("span", { class: "tag" }, "this node")],
    v && !admission && name !== short(v.address) && h("small", {}, short(v.address)));
}

/**
 * Returns only the names, which is all that matters on a ledger that has ended.
 * @param {Member[]} members
 */
export function memberNames(members) {
  const admitted = members.filter(({ admission }) => admission !== "proposed");
  return h("ul", { class: "plain" }, admitted.map((member) => h("li", {}, nameCell(member))));
}

/**
 * Returns the table. It has the column of the power only if the validators differ in it.
 * @param {Member[]} members
 */
export function memberTable(members) {
  const powers = members.flatMap(({ node }) => node ? [node.validator.power] : []);
  const total = powers.reduce((sum, power) => sum + power, 0);
  const none = () => h("span", { class: "quiet" }, "none");
  /** @type {[string, (m: Member) => Node | string][]} */
  const columns = [["Member", nameCell], ["Validator", ({ node }) => node ? stateCell(node) : none()]];
  if (new Set(powers).size > 1) {
    columns.push(["Power", ({ node }) => node ? `${Number((100 * node.validator.power / total).toPrecision(2))}\u202f%` : ""]);
  }
  if (members.some((m) => m.admission)) {
    columns.push(["Organisation", ({ admission, isDeciding }) => !admission ? none()
      : h("span", { class: !isDeciding && admission }, ADMISSIONS[admission], isDeciding && h("small", {}, "not final yet"))]);
  }
  return table("Members", columns.map(([head]) => head), members.map((m) => columns.map(([, cell]) => cell(m))));
}
