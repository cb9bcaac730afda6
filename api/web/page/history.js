// Lists of records with what became of them, and the view History: the records about a subject.

import { get, nodeTime } from "./api.js";
import { fill, h } from "./dom.js";
import { count, recordSummary } from "./format.js";
import { trimValue } from "./input.js";
import { senderLink } from "./senders.js";
import { traits } from "./traits.js";
import { blockLink, errorMessage, hasReceipt, historyLink, moment } from "./ui.js";

/**
 * @typedef {import("./api.js").RecordEntry} RecordEntry
 * @typedef {import("./api.js").RecordPage} RecordPage
 * @typedef {import("./main.js").App} App
 */

/**
 * Returns the next page of a query that has records, or else the last one.
 * @param {Record<string, string>} query @returns {Promise<RecordPage>}
 */
async function loadPage(query) {
  /** @type {RecordPage} */
  const page = await get("/v1/records?" + new URLSearchParams(query));
  return page.records.length === 0 && page.next ? loadPage({ ...query, after: page.next }) : page;
}

/**
 * Says that the node has found no record. One that is behind cannot know that there is none.
 * @param {string} words @param {string | undefined} behind
 */
export function noRecord(words, behind) {
  return h("p", { class: behind ? "lead unproved" : "lead" }, words, behind ? ", but this node may be out of date." : ".");
}

const OVERDUE_MS = 5000;

/**
 * Reports whether a live list marks a record as not final. Validators that take turns usually need far less than five
 * seconds, so a mark on each new record would only flicker.
 * @param {RecordEntry} r
 */
export function isOverdue(r) {
  return !r.settled && (!traits.byTurns || nodeTime() - r.timestamp > OVERDUE_MS);
}

/**
 * Reports whether a block with transactions has waited for finality as long as an overdue record.
 * @param {{height: number, timestamp: number, tx_count: number}[]} heads @param {number} finalHeight
 */
export function hasOverdueBlock(heads, finalHeight) {
  return heads.some((head) => head.height > finalHeight && head.tx_count > 0 && nodeTime() - head.timestamp > OVERDUE_MS);
}

/** @param {RecordEntry} r @param {RecordPage} page */
function statusOf(r, page) {
  return page.behind && r.standing.status === "current" ? "unknown" : r.standing.status;
}

/**
 * Returns the mark of what became of a record. The last withdrawal has none.
 * @param {RecordEntry} r @param {RecordPage} page
 */
export function statusTag(r, page) {
  const status = statusOf(r, page);
  return !(r.withdrawal && r.standing.status === "current") && (status === "stolen" ? h("span", { class: "tag stolen" }, "stolen key")
    : h("span", { class: status === "current" ? "tag" : "tag side" }, status === "unknown" ? "status unknown" : status));
}

/** @param {App} app @param {RecordEntry} r @param {RecordPage} page @param {boolean} linksHistory */
function recordItem({ live }, r, page, linksHistory) {
  const { successor, stolen_since: since } = r.standing;
  const status = statusOf(r, page);
  const at = { height: r.height, confirmations: page.height - r.height + 1 };
  return h("li", { "data-status": status, tabindex: "-1" },
    h("p", {},
      h("b", {}, recordSummary({ ...r, subject: linksHistory ? r.subject : "", withdrawn: r.withdrawal })), " ",
      statusTag(r, page)),
    h("p", {},
      "In ", blockLink(r.block, "block " + count(r.height)), ", ", moment(r.timestamp), !r.settled && ", not final yet",
      ", signed by ", senderLink(r.from, r.organisation), ".",
      since && ` The key was reported stolen since block ${count(since)}, so the record is in doubt.`,
      successor && !since && [
        ` ${r.organisation ?? "The signer"} ${status === "withdrawn" ? "withdrew" : "replaced"} it on `,
        h("a", { href: "#/tx/" + successor.id }, moment(successor.timestamp)),
        successor.settled ? "." : ", which is not final yet.",
      ]),
    h("p", { class: "pager" },
      h("a", { class: "button", href: "#/tx/" + r.id }, "Transaction"),
      hasReceipt(at, live.status) && h("a", { class: "button", href: "#/receipt/" + r.id }, "Receipt"),
      linksHistory && (r.subject || successor) && historyLink(r.subject || r.id)));
}

/**
 * Returns the first page of a query, and a list of its records with a button for the next page.
 * @param {App} app @param {Record<string, string>} query
 */
export async function recordList(app, query) {
  const first = await loadPage(query);
  const [list, notes] = [h("ul", { class: "records" }), h("div", {})];
  let next = first.next;
  const add = (/** @type {RecordPage} */ page) => {
    const items = page.records.map((r) => recordItem(app, r, page, !query.subject));
    list.append(...items);
    fill(notes, page.behind && h("p", { class: "caution" }, `This node may lack the latest records: ${page.behind}.`));
    next = page.next;
    more.hidden = !next;
    return items;
  };
  const more = h("button", { type: "button", class: "more", click: async () => {
    const after = next;
    try {
      const page = await loadPage({ ...query, after: after ?? "" });
      if (next === after) add(page)[0]?.focus(); // a second click adds nothing twice
    } catch (error) {
      fill(notes, errorMessage(error));
    }
  } }, "Show more");
  add(first);
  return { first, element: h("div", {}, list, more, notes) };
}

/** @param {string} [subject] */
export function subjectForm(subject = "") {
  const field = /** @type {HTMLInputElement} */ (h("input", { type: "text", id: "subject", required: true, value: subject }));
  return h("form", {
    submit: (/** @type {Event} */ e) => {
      e.preventDefault();
      location.hash = "#/history/" + encodeURIComponent(trimValue(field.value));
    },
  }, h("label", { for: "subject" }, "Subject"), field, h("button", {}, "Show its history"));
}

/** @type {import("./main.js").View} */
export async function show(app, main, [subject = ""]) {
  const found = subject === "" ? null : await recordList(app, { subject, order: "newest" });
  fill(main,
    h("h1", { tabindex: "-1" }, subject === "" ? "History" : `History of ${subject}`),
    h("p", { class: "about" },
      "These are the records about the subject, the newest first. Anybody can write about any subject, so look at the "
        + `signer: a record replaces or withdraws only that of the same ${traits.organisations ? "organisation" : "signer"}. `
        + "The list is this node’s word."),
    found && h("section", { class: "card", id: "history" },
      found.first.records.length === 0 && noRecord("This node’s best chain has no record about this subject", found.first.behind),
      found.element),
    h("section", { class: "card" }, subjectForm(subject)));
}
