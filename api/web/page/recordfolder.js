// The row of a folder. It becomes an archive: the chain gets only a salted root, and the user a receipt file.

import { listFolder, selectEntries, writeArchive } from "./archivewriter.js";
import { fill, h, setText } from "./dom.js";
import { IGNORE_NAME } from "./exclude.js";
import { bytes, count, plural } from "./format.js";
import { missesOfFolder } from "./ignorecheck.js";
import { awaitReceipt, firstRecord, ownRecord } from "./lookup.js";
import { keepArchive, storedArchive } from "./outbox.js";
import { offerForm, proofButton, recordWords, sendOrders, subjectRecord } from "./recordfile.js";
import { actionButton, CHANGED, Unreadable } from "./row.js";
import { newOrder } from "./sender.js";
import { saveAs } from "./ui.js";

/**
 * @typedef {import("./row.js").Row} Row
 * @typedef {import("./field.js").Field} Field
 * @typedef {import("./outbox.js").Archive} Archive
 */

const SHOWN_PATHS = 200;

/**
 * Returns a folded list of the files that an archive leaves out.
 * @param {string[]} paths @param {string} why
 */
function leftOut(paths, why) {
  return paths.length > 0 && h("details", { class: "leftout" },
    h("summary", {}, `${plural(paths.length, "file is", "files are")} left out ${why}`),
    h("ul", {}, paths.slice(0, SHOWN_PATHS).map((path) => h("li", {}, h("code", {}, path))),
      paths.length > SHOWN_PATHS && h("li", {}, `and ${count(paths.length - SHOWN_PATHS)} more`)));
}

/**
 * Shows the record of an archive, and offers its complete receipt file.
 * @param {Field} field @param {Row} row @param {Archive} archive @param {string} id of its transaction
 * @param {() => unknown} [saved]
 */
export function showArchive(field, row, archive, id, saved) {
  return row.run(async (signal) => {
    row.work("Waiting for the receipt…");
    const whole = new Blob([archive.file, await awaitReceipt(field.app.live, id, signal), "\n"]);
    const { record, behind } = await firstRecord({ id }, () => true);
    if (!record) throw new Error(`The node no longer has transaction ${id}. Check whether it is up to date.`);
    if (signal.aborted) return;
    row.say("recorded", [...recordWords(record, row.name, behind), " Keep the receipt file: only it proves the files."],
      actionButton("primary save", "Save the receipt file", () => {
        saveAs(row.name + ".receipt.jsonl", whole);
        saved?.();
      }),
      proofButton(field, row, async () => whole, ""));
    row.ended.signal.addEventListener("abort", () => saved?.());
  });
}

/**
 * Has the user save the receipt file, and sends the root only then. A page cannot see whether a download succeeds.
 * @param {Field} field @param {Row} row @param {Archive} archive @param {string} key of the archive
 * @param {string} subject @param {() => void} back
 */
function saveAndSend(field, row, archive, key, subject, back) {
  const name = row.name + ".unfinished.jsonl";
  const orders = [newOrder({ name: row.name, data: archive.data, once: true, archive: key })];
  if (subject) orders.push(newOrder({ name: subject, data: subjectRecord(subject, { text: archive.data }), once: true }));
  const send = () => row.run(async (signal) => {
    const sender = field.sender();
    const { id, order } = await sendOrders(row, sender, orders, signal);
    await showArchive(field, row, archive, id, () => sender.end(order));
  }, back);
  saveAs(name, archive.file);
  row.say("saving", [h("b", {}, "Nothing is sent yet."), ` Check that your browser has saved ${name}. Without it, nobody can prove the record.`],
    actionButton("primary confirm", "I have the file, record now", send),
    actionButton("", "Save it again", () => saveAs(name, archive.file)));
}

/**
 * Reads a folder, and offers to record it. The same files get the same receipt file again, and so the same root.
 * @param {Field} field @param {Row} row @param {Promise<import("./folder.js").Folder>} listing @param {AbortSignal} signal
 */
export async function showFolder(field, row, listing, signal) {
  const folder = await listing.catch((error) => { throw new Unreadable(row.name, error); });
  row.content = folder;
  const { entries, excluded } = await selectEntries(folder).catch((error) => { throw new Unreadable(`${row.name}/${IGNORE_NAME}`, error); });
  const size = entries.reduce((sum, e) => sum + e.file.size, 0);
  setText(row.about, `folder, ${plural(entries.length, "file")}, ${bytes(size)}`);
  const { items, unreadable, digest } = await field.inTurn(signal, () => listFolder(entries, row.work("Reading…", size)));
  const misses = await missesOfFolder(row.name, entries, excluded, folder.entries).catch((error) => { throw new Unreadable(row.name, error); });
  fill(row.notes, misses.map((miss) => h("p", { class: "missed" }, h("b", {}, "Warning: "), miss)),
    leftOut(excluded, `by ${IGNORE_NAME}`), leftOut(unreadable, "as unreadable"));
  if (items.length === 0) throw new Unreadable(row.name, new Error("it has no files to record."));
  const keyOf = (/** @type {import("./sender.js").Sender} */ sender) => `${sender.account}:${digest}`;
  const record = (/** @type {string} */ subject) => row.run(async (signal) => {
    row.work("Waiting…");
    const sender = field.sender();
    const again = await field.inTurn(signal, () => listFolder(entries, row.work("Checking that it has not changed…", size)));
    if (again.digest !== digest) throw new Unreadable(row.name, CHANGED);
    const archive = await keepArchive(keyOf(sender), await writeArchive(items, sender.key.address));
    if (!signal.aborted) saveAndSend(field, row, archive, keyOf(sender), subject, back);
  }, back);
  const lookUp = async (/** @type {AbortSignal} */ signal) => {
    row.work("Asking the node…");
    const sender = field.writer.key && field.sender();
    const archive = sender && await storedArchive(keyOf(sender));
    const earlier = archive && (await ownRecord(archive.data, sender.key.address)).record;
    if (signal.aborted) return;
    const { form, submit } = offerForm(row, earlier ? "Record again" : "Record", "the number of its files, one hash", record);
    if (earlier) {
      await showArchive(field, row, archive, earlier.id);
      return fill(row.more, h("details", {}, h("summary", {}, "Give it a subject"), form));
    }
    row.say("new", [h("b", {}, "Not recorded from this browser."), " If you have its receipt file, add that to check it."], form);
    row.record = submit;
  };
  const back = () => { row.run(lookUp); };
  await row.run(lookUp);
}
