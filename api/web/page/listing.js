// The list of all records, with filters, pages and an export.

import { get, Problem } from "./api.js";
import { CSV_HEADER, csvLine } from "./csv.js";
import { fill, h, setText, throttled, update, whileUnused } from "./dom.js";
import { count, entrySummary, plural } from "./format.js";
import { isOverdue, noRecord, statusTag } from "./history.js";
import { trimValue } from "./input.js";
import { firstInstant, lastInstant } from "./period.js";
import { senderLink } from "./senders.js";
import { traits } from "./traits.js";
import { errorMessage, hasReceipt, moment, saveAs, table } from "./ui.js";

/**
 * @typedef {import("./api.js").RecordEntry} RecordEntry
 * @typedef {import("./api.js").RecordPage} RecordPage
 * @typedef {{prefix: string, from: string, since: string, until: string, noLogBatches?: boolean}} Filters as the fields have them
 * @typedef {{order: "newest" | "oldest", after: string}} Place where a page begins, and in which direction
 */

const PAGE = 20;
/** @type {Place} */
const TOP = { order: "newest", after: "" };
/** @type {Filters} */
const NO_FILTERS = { prefix: "", from: "", since: "", until: "" };

/**
 * Returns one answer of the node. The days of the filters are those of the browser's time zone.
 * @param {Filters} filters @param {Place} place @param {number} limit @param {AbortSignal} signal
 * @returns {Promise<RecordPage>}
 */
function ask({ prefix, from, since, until, noLogBatches }, place, limit, signal) {
  const time = (/** @type {string} */ day, /** @type {typeof firstInstant} */ instant) => day && new Date(instant(day)).toISOString();
  const query = {
    prefix, from, since: time(since, firstInstant), until: time(until, lastInstant), no_log_batches: noLogBatches ? "true" : "",
    ...place, limit: String(limit),
  };
  return get("/v1/records?" + new URLSearchParams(Object.entries(query).filter(([, value]) => value !== "")), signal);
}

/**
 * Joins the node's answers to a whole page, with the newest record first.
 * @param {Filters} filters @param {Place} place @param {AbortSignal} signal
 * @param {(height: number) => void} progress gets the height that a long search has reached
 */
async function loadPage(filters, place, signal, progress) {
  let page = await ask(filters, place, PAGE, signal);
  const { records } = page;
  while (page.next && records.length < PAGE) {
    progress(parseInt(page.next, 10));
    page = await ask(filters, { ...place, after: page.next }, PAGE - records.length, signal);
    records.push(...page.records);
  }
  return { ...page, records: place.order === "newest" ? records : records.reverse() };
}

/** @param {RecordEntry} r @param {RecordPage} page @param {import("./api.js").Status | null} status */
function recordRow(r, page, status) {
  const what = entrySummary({ ...r, subject: "" });
  return [
    h("span", {}, h("a", { href: "#/tx/" + r.id }, what),
      r.subject && [" about ", h("a", { href: "#/history/" + encodeURIComponent(r.subject) }, r.subject)]),
    senderLink(r.from, r.organisation),
    moment(r.timestamp),
    h("span", {}, statusTag(r, page), isOverdue(r) && h("span", { class: "tag side" }, "not final yet")),
    hasReceipt({ height: r.height, confirmations: page.height - r.height + 1 }, status)
      ? h("a", { href: "#/receipt/" + r.id, "aria-label": "Receipt of " + what }, "Receipt") : h("span", { class: "quiet" }, "soon"),
  ];
}

/** @param {(filters: Filters) => void} apply @param {AbortSignal} signal */
function filterForm(apply, signal) {
  const names = h("datalist", { id: "list-organisations" });
  const input = (/** @type {string} */ name, /** @type {Record<string, string>} */ attributes) =>
    /** @type {HTMLInputElement} */ (h("input", { id: "list-" + name, ...attributes }));
  const day = { type: "date", max: "9998-12-31" };
  const fields = {
    prefix: input("prefix", { type: "text" }), from: input("from", { type: "text", list: names.id, autocapitalize: "none" }),
    since: input("since", day), until: input("until", day),
  };
  const noLogBatches = input("no-log-batches", { type: "checkbox" });
  const keys = /** @type {(keyof typeof fields)[]} */ (Object.keys(fields));
  const labels = {
    prefix: "Start of name or subject", from: traits.organisations ? "Organisation or key" : "Key", since: "First day", until: "Last day",
  };
  const form = h("form", {
    submit: (/** @type {Event} */ e) => {
      e.preventDefault();
      apply({ ...NO_FILTERS, ...Object.fromEntries(keys.map((k) => [k, trimValue(fields[k].value)])), noLogBatches: noLogBatches.checked });
    },
    reset: () => apply(NO_FILTERS),
  }, keys.map((k) => h("div", {}, h("label", { for: fields[k].id }, labels[k]), fields[k])), names,
  h("label", { class: "option" }, noLogBatches, " Leave out the batches of logs"),
  h("p", { class: "pager" }, h("button", { class: "primary" }, "Filter"), h("button", { type: "reset" }, "Show all")));
  fields.since.addEventListener("change", () => { fields.until.min = fields.since.value; });
  form.addEventListener("reset", () => { fields.until.min = ""; });
  const element = /** @type {HTMLDetailsElement} */ (h("details", {}, h("summary", {}, "Filter by name, sender, date or kind"), form));
  element.addEventListener("toggle", async () => {
    /** @type {import("./api.js").Organisations | null} */
    const all = traits.organisations ? await get("/v1/organisations", signal).catch(() => null) : null; // they are only suggestions
    fill(names, all?.organisations.map((o) => h("option", { value: o.name })));
  }, { once: true });
  const show = (/** @type {Filters} */ filters) => {
    for (const k of keys) fields[k].value = filters[k];
    fields.until.min = filters.since;
    noLogBatches.checked = Boolean(filters.noLogBatches);
    element.open = true;
  };
  return { element, show };
}

/**
 * Returns a button that saves all records of the filters. A second click cancels that.
 * @param {() => Filters} filters @param {HTMLElement} notes @param {AbortSignal} signal
 */
function exportButton(filters, notes, signal) {
  /** @type {AbortController | null} */
  let running = null;
  const save = async (/** @type {Filters} */ wanted, /** @type {AbortSignal} */ until) => {
    const parts = [CSV_HEADER];
    let [total, behind] = [0, ""];
    for (let after = /** @type {string | undefined} */ (""); after !== undefined;) {
      until.throwIfAborted();
      const page = await ask(wanted, { order: "newest", after }, 100, until);
      parts.push(page.records.map((r) => csvLine(r, Boolean(page.behind))).join(""));
      [after, total, behind] = [page.next, total + page.records.length, page.behind ?? behind];
      setText(button, `Cancel the export (${plural(total, "record")})`);
    }
    saveAs("records.csv", parts.join(""));
    fill(notes, `Exported ${plural(total, "record")} to records.csv.`, behind && ` This node may lack the latest records: ${behind}.`);
  };
  const button = h("button", { type: "button", id: "list-export", click: async () => {
    if (running) return running.abort();
    const mine = running = new AbortController();
    fill(notes);
    setText(button, "Cancel the export");
    await save(filters(), mine.signal)
      .catch((error) => fill(notes, mine.signal.aborted ? "The export is cancelled. Nothing was saved." : errorMessage(error)));
    running = null;
    setText(button, "Export CSV");
  } }, "Export CSV");
  signal.addEventListener("abort", () => running?.abort());
  return button;
}

/**
 * Returns the list, which follows the chain until signal ends. The browser's history keeps its filters and its page.
 * search filters it by the beginning of a name.
 * @param {import("./main.js").App} app @param {AbortSignal} signal
 */
export function newestRecords({ live }, signal) {
  /** @type {{filters: Filters, place: Place}} */
  let { filters, place } = history.state?.listing ?? { filters: NO_FILTERS, place: TOP };
  /** @type {{newer: Place | null, older: Place | null}} */
  const next = { newer: null, older: null };
  let [loading, busy, stale, changing] = [new AbortController(), false, false, false];
  const isFiltered = () => Object.values(filters).some(Boolean);
  const [heading, body, notes] = [h("h2", {}, "Newest records"), h("div", {}), h("div", { role: "status" })];
  const pageButton = (/** @type {"newer" | "older"} */ side, /** @type {string} */ label) => h("button", {
    type: "button", id: "list-" + side, "aria-disabled": "true", // a disabled button would lose the focus
    click: () => {
      const to = next[side];
      if (to) go(filters, to);
    },
  }, label);
  const buttons = { newer: pageButton("newer", "Newer"), older: pageButton("older", "Older") };

  const draw = (/** @type {RecordPage | null} */ page, /** @type {unknown} */ error = null) => {
    const records = page?.records ?? [];
    const position = (/** @type {RecordEntry | undefined} */ r) => r ? `${r.height}:${r.index}` : place.after;
    next.newer = place.after ? { order: "oldest", after: position(records[0]) } : null;
    next.older = page && (page.next || place.order === "oldest") ? { order: "newest", after: position(records.at(-1)) } : null;
    for (const side of /** @type {const} */ (["newer", "older"])) buttons[side].setAttribute("aria-disabled", String(!next[side]));
    changing = !page || Boolean(page.behind) || records.some((r) => !r.settled || r.height >= (live.status?.final?.height ?? Infinity));
    setText(heading, isFiltered() ? "Filtered records" : place.after ? "Earlier records" : "Newest records");
    if (!page) return update(body, errorMessage(error));
    update(body,
      records.length > 0 ? table("Records", ["Record", "From", "Time", "Status", "Receipt"], records.map((r) => recordRow(r, page, live.status)))
        : noRecord(place.after ? "There are no older records" : isFiltered() ? "No record matches" : "Nothing is on record yet", page.behind),
      page.behind && h("p", { class: "caution" }, `This node may lack the latest records: ${page.behind}.`));
  };
  const show = whileUnused(body);
  const load = async (/** @type {boolean} */ asked) => {
    loading.abort();
    loading = new AbortController();
    const mine = loading.signal;
    const progress = (/** @type {number} */ height) => { if (asked) setText(notes, `Searching, now at block ${count(height)}…`); };
    [busy, stale] = [true, false];
    try {
      let page = await loadPage(filters, place, mine, progress);
      if (place.order === "oldest" && !page.next && !mine.aborted) page = await loadPage(filters, place = TOP, mine, progress);
      if (mine.aborted) return;
      if (asked || !traits.byTurns) draw(page);
      else show(() => { if (!mine.aborted) draw(page); });
      if (asked) fill(notes, h("span", { class: "hidden" }, `The list shows ${plural(page.records.length, "record")}.`));
    } catch (error) {
      if (mine.aborted) return;
      const namesUnknownSender = error instanceof Problem && error.behindCode !== "";
      draw(null, namesUnknownSender ? new Error(`This node may be out of date, but as far as it knows, ${error.detail}`) : error);
      fill(notes);
    }
    busy = false;
    if (stale) refresh();
  };
  const go = (/** @type {Filters} */ newFilters, /** @type {Place} */ newPlace) => {
    [filters, place, next.newer, next.older] = [newFilters, newPlace, null, null];
    history.replaceState({ ...history.state, listing: { filters, place } }, "");
    load(true);
  };
  const refresh = throttled(1000, () => {
    if (busy) stale = true;
    else if (!signal.aborted) load(false);
  });

  const form = filterForm((wanted) => go(wanted, TOP), signal);
  if (isFiltered()) form.show(filters);
  for (const kind of ["block", "revert"]) live.on(kind, (head) => { if (head.tx_count > 0 || changing || busy) refresh(); }, signal);
  for (const kind of ["final", "status"]) live.on(kind, () => { if (changing) refresh(); }, signal);
  signal.addEventListener("abort", () => loading.abort());
  load(false);
  const element = h("section", { class: "card", id: "list" }, heading,
    h("p", { class: "about" }, "The list is this node’s word. Only a receipt proves a record."), form.element, body,
    h("p", { class: "pager" }, buttons.newer, buttons.older, exportButton(() => filters, notes, signal)), notes);
  const search = (/** @type {string} */ text) => {
    go({ ...NO_FILTERS, prefix: trimValue(text) }, TOP);
    form.show(filters);
  };
  return { element, refresh, search };
}
