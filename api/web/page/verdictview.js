// A verdict with what the receipt says, the files that differ, and each step of the check.

import { Damage } from "./batch.js";
import { certificateOf } from "./certificate.js";
import { concludeChecked } from "./check.js";
import { firstLine, toneOf } from "./conclusion.js";
import { fill, h, setText } from "./dom.js";
import { OBSOLETE, VALID } from "./findings.js";
import { batchOf, bytes, count, recordOf, summary, utc } from "./format.js";
import { joinValue, readHash } from "./input.js";

/**
 * @typedef {import("./receipt.js").Verdict} Verdict
 * @typedef {import("./verdict.js").Demands} Demands
 * @typedef {import("./check.js").Checked} Checked
 */

const SHOWN_DIFFERENCES = 200; // at first, and more with each click
const NEED_A_HASH = ["no_trust", "node_lacks_block", "untrusted_recovery"];

/**
 * Shows the conclusion in one sentence. What the receipt says, and each step, are folded below it. The conclusion
 * changes when the tip's hash is compared. reveal brings the sentence into view.
 * @param {Checked} checked @param {Demands} demands
 * @param {() => void} [chooseFile] opens the field for the document, if none was compared
 */
export function showVerdict(checked, demands, chooseFile) {
  const { v } = checked;
  const r = v?.consistent ? v.receipt : null;
  const batch = checked.batch instanceof Damage ? null : checked.batch;
  const lead = h("p", { role: "status", id: "verdict", tabindex: "-1" });
  const [notice, basis] = [h("p", { id: "standing" }), h("p", { id: "basis" })];
  const differences = differenceList(batch?.differences ?? []);
  const claims = h("dl", { class: "fields claimed" });
  const choose = h("button", { type: "button", id: "choosefile", class: "primary", click: chooseFile }, "Choose the document");
  const print = h("button", { type: "button", id: "print", click: () => window.print() }, "Print as a certificate");
  const compare = /** @type {HTMLDetailsElement} */ (h("details", { id: "comparing" }));
  const [paper, all] = [h("div", { id: "certificate" }), h("div", {})];
  const update = () => {
    const found = concludeChecked(checked, demands);
    all.className = `verdict ${toneOf(found)}${found.uncompared ? " uncompared" : ""}`;
    lead.className = "lead " + toneOf(found);
    Object.assign(lead.dataset, { result: found.result, code: found.code });
    setText(lead, firstLine(found));
    setText(basis, found.basis);
    setText(notice, found.notice);
    notice.className = OBSOLETE.includes(found.status ?? "") ? "caution" : "";
    notice.hidden = !found.notice;
    differences.hidden = !found.differences.length;
    choose.hidden = !chooseFile || !found.uncompared;
    print.hidden = found.result !== VALID;
    if (!compare.contains(document.activeElement)) compare.open = NEED_A_HASH.includes(found.code);
    if (v && r) fill(claims, claimsOf(v, found, batch));
    fill(paper, v && found.result === VALID && certificateOf(v, found, claimsOf(v, found, batch), batch !== null));
  };
  if (r) {
    fill(compare,
      h("summary", {}, "Compare the hash of a block with somebody you trust"),
      compareTip(r, v?.genesis?.hash, demands.trusted ?? "", (text) => {
        demands.trusted = text;
        update();
      }));
  }
  update();
  fill(all,
    h("h2", { class: "printed" }, "Certificate of a record"),
    lead, differences, h("p", { class: "actions" }, choose, print),
    h("details", { id: "details" }, h("summary", {}, "Details"), notice, basis,
      checked.carried && !v?.testimony && h("p", { id: "carried" },
        "The proof carries a checkpoint, which was not checked. To check it, choose your policy under “Require outside witnesses”."),
      r && claims, v && stepList(v)),
    r && compare, paper);
  return { element: all, update, reveal: () => bringIntoView(lead) };
}

/**
 * Scrolls to a message and gives it the focus, so that a screen reader says it.
 * @param {HTMLElement} message
 */
export function bringIntoView(message) {
  message.tabIndex = -1;
  message.scrollIntoView({ block: "nearest" });
  message.focus({ preventScroll: true });
}

/** @param {Verdict} v */
function stepList({ steps }) {
  return h("details", { open: steps.some((x) => x.outcome === "invalid") },
    h("summary", {}, "Every step of the check"),
    h("ol", { class: "steps" },
      steps.map((x) =>
        h("li", { class: x.outcome, "data-step": x.name },
          h("h3", {}, h("span", { class: "mark" }, x.outcome), " ", x.title),
          h("p", { class: "about" }, x.about),
          h("p", { class: "detail" }, x.detail)))));
}

/** @param {import("./compare.js").Difference[]} all */
function differenceList(all) {
  const list = h("ul", { "aria-label": "Differences" });
  const add = () => {
    const shown = list.childElementCount;
    list.append(...all.slice(shown, shown + SHOWN_DIFFERENCES)
      .map((d) => h("li", {}, h("b", {}, d.change), " ", h("code", {}, d.path ?? `line ${d.line}`))));
    setText(more, `Show more (${count(list.childElementCount)} of ${count(all.length)})`);
    more.hidden = list.childElementCount === all.length;
  };
  const more = h("button", { type: "button", click: add });
  add();
  return h("div", { id: "differences" }, list, more);
}

/**
 * Returns the whole text of the line in the proof of one line, or null if there is none.
 * @param {import("./compare.js").Comparison | null} batch
 */
export function recordedLine(batch) {
  return batch?.leaf?.line ? new TextDecoder("utf-8", { ignoreBOM: true }).decode(batch.leaf.line) : null;
}

/**
 * Returns what a consistent receipt says.
 * @param {Verdict} v @param {import("./conclusion.js").Conclusion} found
 * @param {import("./compare.js").Comparison | null} batch
 */
function claimsOf(v, { by, organisation, witnessed }, batch) {
  const r = /** @type {import("./receipt.js").Receipt} */ (v.receipt);
  const { data, from } = r.transaction;
  const { subject, file, text, withdrawn } = recordOf(data);
  const row = (/** @type {string} */ label, /** @type {any} */ value) =>
    h("div", { class: "fact" }, h("dt", {}, label), h("dd", { class: "value" }, value));
  const [leaf, line] = [batch?.leaf, recordedLine(batch)];
  return [
    line !== null ? row(`Line ${count(batch?.number ?? 0)}`, h("pre", { class: "text", tabindex: "0" }, line || "(an empty line)")) : [],
    leaf?.path ? row("Recorded file", leaf.path) : [],
    leaf?.sum ? row("SHA-256", h("code", {}, leaf.sum.split(":")[1])) : [],
    subject ? row(withdrawn ? "Withdraws the record about" : "Subject", subject) : [],
    file
      ? [row("Recorded file", `${file.name}, ${bytes(file.size)}`), row("SHA-256", h("code", {}, file.sha256))]
      : batchOf(data) ? row(leaf ? "Part of" : "Recorded", summary(data))
        : row(withdrawn ? "Reason" : "Recorded text", h("pre", { class: "text", tabindex: "0" }, text || "(no data)")),
    row("On record by", by ?? "not proved"),
    witnessed?.by ? row("Witnessed", `by ${utc(witnessed.by)}, by ${witnessed.witnesses.join(" and ")}, in the log ${witnessed.origin}`) : [],
    row("Date of its block",
      `${utc(r.header.timestamp)}, as stated by the producer of block ${count(r.header.height)}`),
    organisation ? row("Organisation", h("b", {}, organisation)) : [],
    row(by || v.signed ? "Signed by" : "Sender, not proved", h("code", {}, from)),
    row("Position",
      `transaction ${count(r.tx_index + 1)} of ${count(r.tx_count)} in block `
        + `${count(r.header.height)}${v.genesis ? " of the chain " + v.genesis.name : ""}`),
    row("Transaction", h("code", {}, v.id)),
    row("Leads to block", [count(r.tip.height) + ", ", h("code", {}, r.tip.hash)]),
    v.genesis ? row("Hash of the chain", h("code", {}, v.genesis.hash)) : [],
  ].flat();
}

/**
 * Shows the hash of the tip and a field for the hash from a trusted source.
 * @param {import("./receipt.js").Receipt} r
 * @param {string | undefined} chainHash people compare that too, and here it would refute an honest receipt
 * @param {string} entered what the field has at first
 * @param {(text: string) => void} changed
 */
function compareTip({ header, tip: { hash, height } }, chainHash, entered, changed) {
  const result = h("p", { role: "status", id: "compared" });
  const draw = () => {
    const got = readHash(field.value);
    const same = got === hash || got === header.hash;
    result.className = got === "" || got === chainHash ? "quiet" : same ? "valid" : "caution";
    result.textContent = got === "" ? (joinValue(field.value) === "" ? "" : "A hash has 64 hex digits.")
      : got === chainHash ? `That is the hash of the chain, and it is the right one. This field is for that of block ${count(height)}.`
        : same ? "The hashes are the same." : `The hashes differ. If yours is that of block ${count(height)}, the receipt may be forged. `
          + "If it is that of a later block, you need a receipt that leads there, as the details explain.";
  };
  const field = /** @type {HTMLInputElement} */ (h("input", {
    type: "text", id: "trust", autocomplete: "off", spellcheck: "false", placeholder: "64 hex digits", value: entered,
    input: () => {
      changed(readHash(field.value) === chainHash ? "" : field.value);
      draw();
    },
  }));
  draw();
  return h("div", { class: "compare" },
    h("p", {},
      `Get the hash of block ${count(height)} from a source that you trust, such as another node or a colleague. `
        + "It must be this one:"),
    h("p", {}, h("code", { id: "tiphash" }, hash)),
    h("label", { for: "trust" }, "Hash from a trusted source"),
    field, result);
}
