// The one field of the view Records. It takes documents, folders, receipts and proofs, and gives each one a row.

import { isReceipt } from "./check.js";
import { sameName } from "./content.js";
import { fill, h, setText } from "./dom.js";
import { dropZone } from "./drop.js";
import { parseGenesis } from "./finality.js";
import { bytes, count } from "./format.js";
import { isTimeStamp } from "./formats.js";
import { impactOf } from "./impact.js";
import { readText } from "./input.js";
import { storedArchive } from "./outbox.js";
import { pair } from "./pairing.js";
import { readReceipt, verdictOn } from "./receiptrow.js";
import { sendOrders, settleAll, showFile, showSettled } from "./recordfile.js";
import { showArchive, showFolder } from "./recordfolder.js";
import { actionButton, Row, Unreadable } from "./row.js";
import { newOrder, Sender } from "./sender.js";
import { errorMessage } from "./ui.js";
import { WriterPanel } from "./writer.js";

/**
 * @typedef {import("./receiptrow.js").Receipt} Receipt
 * @typedef {import("./receiptrow.js").Verdict} Verdict
 */

const MAX_FILES = 200; // of one drop
const GENESIS_BYTES = 1 << 20; // a larger file is not tried as a genesis file

/** @param {File} file */
function isGenesis(file) {
  return readText(file, GENESIS_BYTES).then(parseGenesis).then(() => true, () => false);
}

/** The field lives as long as the page, so its work goes on while the user looks at another view. */
export class Field {
  /** @param {import("./main.js").App} app */
  constructor(app) {
    this.app = app;
    /** @type {Row[]} */
    this.rows = [];
    /** @type {Receipt[]} */
    this.receipts = [];
    /** @type {Verdict | null} */
    this.unfolded = null;
    /** @type {Promise<unknown>} */
    this.reading = Promise.resolve(); // the last job that reads files
    /** @type {Promise<unknown>} */
    this.comparing = Promise.resolve(); // the last round of comparisons
    /** @type {Set<string>} the accounts whose outbox the page has looked at */
    this.resumed = new Set();
    this.drops = 0;
    this.list = h("ul", { class: "items", "aria-label": "Your files" });
    this.message = h("div", {});
    this.all = actionButton("primary", "", () => {
      const rows = this.offered();
      rows[0]?.element.focus(); // the button will be gone
      for (const row of rows) row.record?.();
    });
    this.all.id = "recordall";
    const clear = actionButton("", "Clear the list", () => {
      for (const row of this.rows.filter((r) => r.state !== "sending")) row.remove();
    });
    this.foot = h("p", { class: "pager" }, this.all, clear);
    this.card = h("section", { class: "card tray", id: "found", "aria-label": "Your files", hidden: true }, this.list, this.foot);
    this.zone = dropZone("findfile", "Choose files", (file) => this.addFiles([file]), {
      title: "Drop files or a folder", folderLabel: "Choose a folder", useSeveral: (files) => this.addFiles(files),
      about: "Documents, receipts and proofs. Their content stays on your device.",
      useFolder: (folder, name) => this.add([[name, "folder", (row, signal) => showFolder(this, row, folder, signal)]]),
    });
    this.zone.classList.add("main");
    this.writer = new WriterPanel(app, () => this.keyChanged());
    this.element = h("div", {}, this.zone, this.message, this.card, this.writer.element);
    this.keyChanged();
    for (const kind of ["status", "connection"]) app.live.addEventListener(kind, () => this.drawDelays());
  }

  /** Returns the sender of the browser's key. */
  sender() {
    if (!this.writer.key) throw new Error("You need a key to record. Create one below.");
    return new Sender(this.app, this.writer.key);
  }

  /**
   * Runs a job that reads files after the earlier ones, so that the page needs little memory.
   * @template T
   * @param {AbortSignal} signal @param {() => Promise<T>} job
   */
  inTurn(signal, job) {
    const result = this.reading.then(() => signal.aborted ? Promise.reject(signal.reason) : job());
    this.reading = result.catch(() => {});
    return result;
  }

  /** @param {File[]} files */
  addFiles(files) {
    if (files.length > MAX_FILES) {
      return fill(this.message, errorMessage(`You gave ${count(files.length)} files, and the page has used none. `
        + `Give at most ${MAX_FILES} at a time, or give their folder.`));
    }
    this.add(files.map((file) => [file.name, bytes(file.size), (row, signal) => this.sort(row, file, signal)]));
  }

  /**
   * Gives each thing a row above the older ones, and starts its job. A row replaces an older one with its name.
   * @param {[string, string, (row: Row, signal: AbortSignal) => Promise<unknown>][]} things name, kind and job
   */
  add(things) {
    fill(this.message);
    this.drops++;
    const older = this.rows.filter((row) => row.state !== "sending");
    const rows = things.map(([name, about]) => {
      const namesakes = older.filter((row) => row.name === name);
      for (const row of namesakes) row.remove();
      const row = new Row(name, about, (changed) => this.rowChanged(changed));
      row.drop = this.drops;
      if (namesakes.length > 0) row.about.after(h("span", { class: "quiet" }, "replaces the earlier one in this list"));
      return row;
    });
    this.rows.unshift(...rows);
    this.list.prepend(...rows.map((row) => row.element));
    this.draw();
    rows[0].element.focus();
    things.forEach(([, , job], i) => rows[i].run((signal) => job(rows[i], signal)));
  }

  /** @param {Row} row @param {File} file @param {AbortSignal} signal */
  async sort(row, file, signal) {
    const sorting = () => isReceipt(file).catch((error) => { throw new Unreadable(file.name, error); });
    if (!await this.inTurn(signal, sorting)) {
      if (await isGenesis(file)) {
        row.spare = false;
        fill(row.notes, h("p", { class: "quiet" }, "This is a genesis file. The page checks receipts only against the chain of its node."));
      } else if (await isTimeStamp(file)) {
        row.spare = false;
        fill(row.notes, h("p", { class: "quiet" }, "This is a time-stamp, which the page cannot check. Give it to lp2pnode verify."));
      }
      return showFile(this, row, file, signal);
    }
    const receipt = await this.inTurn(signal, () => readReceipt(this, row, file, signal));
    if (signal.aborted) return;
    setText(row.about, "receipt");
    this.receipts.push(receipt);
    this.describe(receipt, []);
  }

  /** @param {Receipt} receipt @param {Row[]} papers those with which it is compared */
  describe(receipt, papers) {
    const { row, file, extra } = receipt;
    row.say("receipt", papers.length > 0 && `Compared with ${papers.map((p) => p.name).join(", ")}.`, extra,
      file instanceof File && actionButton("small aside", "Treat it as a document", () => this.treatAsDocument(row, file)));
  }

  /** @param {Row} row of a receipt @param {File} file */
  treatAsDocument(row, file) {
    this.forget(row);
    [row.spare, row.about.textContent] = [false, bytes(file.size)];
    row.run((signal) => showFile(this, row, file, signal));
  }

  /** @param {string} data @param {number} [fee] */
  addText(data, fee) {
    const order = newOrder({ name: `“${[...data].slice(0, 60).join("")}”`, data, once: false, fee });
    this.add([[order.name, "text", async (row, signal) => {
      await showSettled(this, row, (await sendOrders(row, this.sender(), [order], signal)).id);
    }]]);
  }

  keyChanged() {
    this.draw();
    const sender = this.writer.key && this.sender();
    if (!sender || this.resumed.has(sender.account)) return;
    this.resumed.add(sender.account);
    sender.unfinished().then((entries) => entries.forEach((entry) => this.resume(sender, entry)),
      (error) => fill(this.message, errorMessage(error)));
  }

  /**
   * Goes on with a record whose page was closed or loaded again.
   * @param {Sender} sender @param {import("./outbox.js").Entry} entry
   */
  resume(sender, entry) {
    const row = new Row(entry.name, "begun earlier", (changed) => this.rowChanged(changed));
    this.rows.push(row);
    this.list.append(row.element);
    row.run(async () => {
      const { id, order } = await settleAll(row, sender, [await sender.placed(entry)]);
      const archive = entry.archive && await storedArchive(entry.archive);
      await (archive ? showArchive(this, row, archive, id, () => sender.end(order)) : showSettled(this, row, id));
    });
  }

  /**
   * Removes the verdicts in which a row has a part.
   * @param {Row} row
   */
  forget(row) {
    for (const { row: own, verdicts } of this.receipts) {
      for (const [paper, verdict] of verdicts) {
        if (paper !== row && own !== row) continue;
        verdict.element.remove();
        verdicts.delete(paper);
      }
    }
    this.receipts = this.receipts.filter((receipt) => receipt.row !== row);
  }

  /** @param {Row} row */
  rowChanged(row) {
    if (!this.rows.includes(row)) return;
    if (row.removed) {
      const focused = this.card.contains(document.activeElement);
      this.rows = this.rows.filter((other) => other !== row);
      this.forget(row);
      row.element.remove();
      if (focused) (this.rows[0]?.element ?? this.zone.querySelector("input")).focus();
    }
    this.draw();
    if (this.receipts.length > 0) {
      this.comparing = this.comparing.then(() => this.compare()).catch((error) => fill(this.message, errorMessage(error)));
    }
  }

  offered() {
    return this.rows.filter((row) => row.state === "new" && !row.verdicts.hasChildNodes());
  }

  draw() {
    const offered = this.offered().length;
    this.card.hidden = this.rows.length === 0;
    this.card.classList.toggle("writing", this.writer.mayWrite);
    this.foot.hidden = this.rows.length < 2;
    this.all.hidden = offered < 2 || !this.writer.mayWrite;
    setText(this.all, `Record all ${count(offered)}`);
    this.drawDelays();
  }

  /** Says in the row of each record that is on its way why it has to wait. */
  drawDelays() {
    const { connected, status, validators } = this.app.live;
    const cause = connected && status && impactOf(status, validators).cause;
    const words = cause ? `Waiting, because ${cause}. It will be completed automatically, so you need not record it again.` : "";
    for (const row of this.rows) setText(row.delay, row.state === "sending" && !row.isStranded ? words : "");
  }

  /** Gives each receipt its verdicts, when all that the user has given is read. */
  async compare() {
    if (this.rows.some((row) => !row.sorted)) return;
    // What another receipt names is a document, also if it reads as a proof.
    const named = this.receipts.find((r) => this.receipts.some((o) => o !== r && o.about && sameName(o.about.name, r.name)));
    if (named?.file instanceof File) return this.treatAsDocument(named.row, named.file);
    const papers = this.rows.flatMap((row) => !row.content ? []
      : { ...row, row, recorded: row.state === "recorded", sha256: "sha256" in row.content ? row.content.sha256 : undefined });
    /** @type {Verdict[]} */
    const made = [];
    for (const [receipt, compared] of pair(this.receipts, papers)) {
      made.push(...await this.judge(receipt, compared.map((p) => p.row)));
    }
    this.draw();
    const shown = made.filter((verdict) => this.card.contains(verdict.element));
    (shown.find((verdict) => verdict.tone === "invalid") ?? shown[0])?.unfold();
  }

  /**
   * Shows a receipt's verdict in the row of each document, or in its own if it has none. Returns the new verdicts.
   * @param {Receipt} receipt @param {Row[]} papers
   */
  async judge(receipt, papers) {
    const { row, verdicts } = receipt;
    const wanted = papers.length > 0 ? papers : [row];
    if (row.state !== "receipt" || wanted.length === verdicts.size && wanted.every((paper) => verdicts.has(paper))) return [];
    for (const [paper, verdict] of verdicts) {
      if (wanted.includes(paper)) continue;
      verdict.element.remove();
      verdicts.delete(paper);
    }
    /** @type {Verdict[]} */
    const made = [];
    await row.run(async (signal) => {
      const progress = row.work("Comparing…");
      for (const paper of wanted.filter((p) => !verdicts.has(p))) {
        const verdict = await this.inTurn(signal, () => verdictOn(this, receipt.file, paper.content, progress));
        if (signal.aborted) return;
        if (paper.removed) continue;
        verdicts.set(paper, verdict);
        paper.verdicts.append(verdict.element);
        made.push(verdict);
      }
      this.describe(receipt, papers);
    });
    return made;
  }
}
