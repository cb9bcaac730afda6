// The row of a file or a text: whether it is on record, the offer to record it, and its proof.

import { get, loaded } from "./api.js";
import { toHex } from "./bytes.js";
import { canonical } from "./canonical.js";
import { quoted, sameName } from "./content.js";
import { fill, h, setText } from "./dom.js";
import { follow } from "./follow.js";
import { count, summary } from "./format.js";
import { recordList } from "./history.js";
import { refuseListed } from "./ignorecheck.js";
import { encodingOf, trimValue } from "./input.js";
import { fileRecord, sizeOf } from "./keys.js";
import { awaitReceipt, firstRecord } from "./lookup.js";
import { actionButton, CHANGED, Unreadable } from "./row.js";
import { newOrder } from "./sender.js";
import { organisationLink } from "./senders.js";
import { sha256OfBlob } from "./sha256.js";
import { accountLink, errorMessage, txLink, zoned } from "./ui.js";

/**
 * @typedef {import("./row.js").Row} Row
 * @typedef {import("./field.js").Field} Field
 * @typedef {import("./sender.js").Sender} Sender
 * @typedef {import("./sender.js").Placed} Placed
 * @typedef {import("./api.js").RecordEntry} RecordEntry
 */

const MAX_SUBJECT_BYTES = 256;

/**
 * Returns the data of a record about a subject (protocol §5).
 * @param {string} subject @param {{file: object} | {text: string}} content
 */
export function subjectRecord(subject, content) {
  return canonical({ ...content, subject, type: "lp2p.subject" });
}

/**
 * Returns a form that offers to record a row, with a subject if the user wants one.
 * @param {Row} row @param {string} label @param {string} shown what becomes public
 * @param {(subject: string) => Promise<void>} record
 */
export function offerForm(row, label, shown, record) {
  const field = /** @type {HTMLInputElement} */ (h("input", {
    type: "text", autocomplete: "off", placeholder: "such as a contract number", value: row.element.dataset.subject,
    input: () => field.setCustomValidity(""),
  }));
  const submit = async () => {
    const subject = row.element.dataset.subject = trimValue(field.value).normalize();
    const fits = sizeOf(subject) <= MAX_SUBJECT_BYTES && !/[\p{Cc}\p{Surrogate}]/u.test(subject);
    field.setCustomValidity(fits ? "" : `A subject has at most ${MAX_SUBJECT_BYTES} bytes, and no control characters.`);
    if (field.reportValidity()) await record(subject);
  };
  const form = h("form", { class: "offer", submit: (/** @type {Event} */ e) => {
    e.preventDefault();
    if (row.element.contains(form)) submit(); // otherwise this is a second click
  } },
    h("label", {}, "Subject (optional)", field),
    h("button", { class: "primary record", "aria-label": `${label} ${row.name}` }, label),
    h("p", { class: "about" }, `Everybody on this chain will see ${shown}, and the subject.`));
  return { form, submit };
}

/**
 * Gives orders their transactions, and waits until these are settled. The user can cancel until the first has one.
 * @param {Row} row @param {Sender} sender @param {import("./outbox.js").Order[]} orders @param {AbortSignal} signal
 */
export async function sendOrders(row, sender, orders, signal) {
  let committed = false;
  const commit = () => committed ||= !signal.aborted;
  const report = (/** @type {string} */ words) => {
    if (signal.aborted && !committed) throw signal.reason;
    setText(row.words, words);
  };
  /** @type {Placed[]} */
  const placed = [];
  row.work("Recording…");
  for (const order of orders) {
    placed.push(await sender.place(order, report, () => {
      if (commit() && row.state !== "sending") row.say("sending", "Recording…");
      return committed;
    }));
  }
  return settleAll(row, sender, placed);
}

/**
 * Waits until transactions are settled. If the user leaves the view, the page says it in a notice.
 * @param {Row} row @param {Sender} sender @param {Placed[]} placed
 */
export async function settleAll(row, sender, placed) {
  const done = new AbortController();
  row.spare = false;
  row.say("sending", "Recording…");
  window.addEventListener("hashchange", () => follow(placed[0].id), { signal: done.signal });
  /** @type {import("./sender.js").Report} */
  const report = (words, isStranded = false) => {
    if (done.signal.aborted) return;
    setText(row.words, words);
    if (row.isStranded === isStranded) return;
    row.isStranded = isStranded;
    row.changed(row);
  };
  const all = await Promise.all(placed.map((p, i) => sender.settle(p, i === 0 ? report : () => {}))).finally(() => done.abort());
  for (const { order } of all) if (!order.archive) await sender.end(order); // an archive ends when its receipt is saved
  return all[0];
}

/**
 * Says what the node knows about a record. The producer chooses the date of a block, so that date is no proof, and in an
 * outage the block becomes final much later.
 * @param {RecordEntry} r @param {string} name of the user's file @param {string} [behind]
 */
export function recordWords(r, name, behind) {
  const { status } = r.standing;
  return [
    h("b", {}, "On record"), r.file && !sameName(r.file.name, name) && ` as ${quoted(r.file.name)}`,
    " in a block dated ", zoned(r.timestamp), ", from ", r.organisation ? organisationLink(r.organisation) : accountLink(r.from),
    r.subject && [", about ", h("a", { href: "#/history/" + encodeURIComponent(r.subject) }, r.subject)],
    !r.settled && ", but not settled yet", ". ",
    status === "stolen" ? h("b", { class: "warning" }, "That record was signed with a stolen key.")
      : status !== "current" ? h("b", { class: "warning" }, `That record was ${status}.`)
        : behind && "This node cannot say whether that still holds.",
  ].flat();
}

/**
 * Returns a button that saves the proof of a record.
 * @param {Field} field @param {Row} row @param {() => Promise<Blob>} receipt @param {string} style
 */
export function proofButton({ app }, row, receipt, style) {
  const out = h("div", { role: "status" });
  const button = actionButton(style + " proof", "Save the proof", async () => {
    if (button.getAttribute("aria-disabled") === "true") return;
    button.setAttribute("aria-disabled", "true");
    row.actions.append(out);
    fill(out, h("p", { class: "quiet" }, "Waiting for the receipt…"));
    try {
      await (await loaded(app.live, import("./proofsave.js"))).saveProof(await receipt(), row.name);
      fill(out, h("p", { class: "quiet" }, "The proof is in your downloads. Hand it out together with the original. ",
        "It states the time by which the record was confirmed, which can be later than the date of its block."));
    } catch (error) {
      fill(out, errorMessage(error));
    }
    button.removeAttribute("aria-disabled");
  });
  button.setAttribute("aria-label", "Save the proof of " + row.name);
  return button;
}

/** @param {Field} field @param {Row} row @param {RecordEntry} record @param {string} [behind] */
function showRecord(field, row, record, behind) {
  row.say("recorded", recordWords(record, row.name, behind),
    proofButton(field, row, () => awaitReceipt(field.app.live, record.id, row.ended.signal), "primary save"),
    h("a", { class: "button", href: "#/receipt/" + record.id }, "Receipt"));
}

/**
 * Shows the record of a settled transaction.
 * @param {Field} field @param {Row} row @param {string} id
 */
export function showSettled(field, row, id) {
  return row.run(async () => {
    const { record, behind } = await firstRecord({ id }, () => true);
    if (!record) throw new Error(`The node no longer has transaction ${id}. Check whether it is up to date.`);
    showRecord(field, row, record, behind);
  });
}

/** Returns a sentence that names the predecessors of the ledger and begins with a space, or "" if there are none. */
async function whereEarlierRecordsAre() {
  /** @type {import("./api.js").Params[]} */
  const earlier = await get("/v1/predecessors");
  if (earlier.length === 0) return "";
  const names = new Intl.ListFormat("en").format(earlier.map((params) => params.chain_id));
  return ` Earlier records are in the ledger${earlier.length > 1 ? "s" : ""} ${names}. To check one of them, add its receipt or proof.`;
}

/**
 * Returns all records of a hash, and the history of the first one that has any.
 * @param {import("./main.js").App} app @param {string} sha256
 */
export async function recordsOfHash(app, sha256) {
  const { first: { records, next, behind }, element } = await recordList(app, { sha256 });
  const versioned = records.find((r) => r.subject || r.standing.successor);
  const history = versioned && await recordList(app, {
    subject: versioned.subject || versioned.id, from: versioned.organisation ?? versioned.from, order: "newest",
  });
  /** @type {[{id: string, data: string}[], string]} */
  const [mentions, elsewhere] = records.length > 0 ? [[], ""]
    : await Promise.all([get(`/v1/records/${sha256}?limit=5`), whereEarlierRecordsAre()]);
  const times = (next ? "at least " : "") + (records.length === 1 ? "once" : records.length + " times");
  return { records, behind, elsewhere, shown: [
    h("p", {}, records.length > 0 && `Recorded ${times}. The first time was in block ${count(records[0].height)}. `,
      "SHA-256 ", h("code", {}, sha256)),
    element,
    elsewhere && h("p", {}, elsewhere),
    records.length === 0 && h("p", {}, "The chain does not show the files of a folder. To check one, add the folder’s receipt file."),
    ...mentions.map((m) => h("p", {}, "Transaction ", txLink(m.id), ` mentions the hash: ${summary(m.data)}`)),
    history && versioned && h("div", { class: "versions" },
      h("h3", {}, versioned.subject ? `History of ${versioned.subject}` : "What came later", ", signed by ",
        versioned.organisation ? organisationLink(versioned.organisation) : accountLink(versioned.from)),
      history.element),
  ] };
}

/** @param {Row} row @param {File} file @param {string} words */
async function hashFile(row, file, words) {
  const progress = row.work(words, file.size);
  const hash = await sha256OfBlob(file, progress).catch((error) => { throw new Unreadable(file.name, error); });
  progress(file.size);
  return toHex(hash);
}

/**
 * Reads a file, and shows whether it is on record.
 * @param {Field} field @param {Row} row @param {File} file @param {AbortSignal} signal
 */
export async function showFile(field, row, file, signal) {
  const { name, size } = file;
  const sha256 = await field.inTurn(signal, () => hashFile(row, file, "Reading…"));
  row.content = { name, path: name, sha256, size, blob: file };
  const lookUp = async (/** @type {AbortSignal} */ signal) => {
    row.work("Asking the node…");
    const { records, behind, shown, elsewhere } = await recordsOfHash(field.app, sha256);
    if (signal.aborted) return;
    const fitting = records.filter((r) => r.file?.size === size);
    const holding = fitting.filter((r) => r.standing.status === "current");
    const best = holding.find((r) => r.organisation === field.writer.organisation) ?? holding[0] ?? fitting[0];
    const { form, submit } = offerForm(row, best ? "Record again" : "Record", "its name, size and SHA-256", record);
    if (best) {
      showRecord(field, row, best, behind);
    } else {
      row.say("new", [h("b", {}, "Not on record"), behind ? ", but this node may be out of date." : ".", elsewhere], form);
      row.record = submit;
    }
    fill(row.more, h("details", {}, h("summary", {}, "Details"), shown, best && form));
  };
  const record = (/** @type {string} */ subject) => {
    const data = fileRecord(name, sha256, size);
    const order = newOrder({ name, once: true, data: subject ? subjectRecord(subject, { file: JSON.parse(data) }) : data });
    return row.run(async (signal) => {
      row.work("Waiting…");
      const sender = field.sender();
      await refuseListed(name, field.rows.filter((r) => r.drop === row.drop).flatMap(({ content }) =>
        content && "blob" in content && content.blob ? [{ path: content.name, file: content.blob }] : []));
      // Not every browser notices a write while it reads, so a second reading has to agree.
      if (await field.inTurn(signal, () => hashFile(row, file, "Checking that it has not changed…")) !== sha256) {
        throw new Unreadable(name, CHANGED);
      }
      if (subject) await confirmEmptyVersion(file, sha256, subject, sender.key.address);
      await showSettled(field, row, (await sendOrders(row, sender, [order], signal)).id);
    }, () => row.run(lookUp));
  };
  await row.run(lookUp);
}

/**
 * Throws an error if a file is empty or has only white space, may supersede a document with content, and the user does not agree.
 * @param {File} file @param {string} sha256 @param {string} subject @param {string} from
 */
async function confirmEmptyVersion(file, sha256, subject, from) {
  if (file.size > 512) return;
  const { encoding } = await encodingOf(file);
  if (new TextDecoder(encoding).decode(await file.arrayBuffer()).trim() !== "") return;
  const { organisation, pending } = await get("/v1/accounts/" + from);
  const { record: last, behind } = await firstRecord({ subject, from: organisation ?? from, order: "newest" }, (r) => r.standing.status !== "stolen");
  const hasContent = last?.file ? last.file.size > 0 && last.file.sha256 !== sha256 : last && !last.withdrawal;
  const namesRecord = !last && /^[0-9a-f]{64}$/.test(subject); // by its id
  const maySupersede = hasContent || namesRecord || behind || pending > 0;
  if (maySupersede && !window.confirm(`${quoted(file.name, 60)} is empty, and supersedes any document about ${quoted(subject, 60)}. Record it anyway?`)) {
    throw new Error("Nothing was sent, because the file is empty.");
  }
}
