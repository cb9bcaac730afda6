// The forms with which people verify a receipt. The node's page and the offline file use them.

import { ARCHIVE } from "./batch.js";
import { checkFile, copyOfChecked, isReceipt } from "./check.js";
import { UnreadableLog } from "./comparelog.js";
import { demandsForm } from "./demandsview.js";
import { fill, h, setText, throttled } from "./dom.js";
import { cannotRead, dropZone } from "./drop.js";
import { MAX_GENESIS_BYTES, parseGenesis } from "./finality.js";
import { plural } from "./format.js";
import { isTimeStamp } from "./formats.js";
import { readHashes, readText, trimValue } from "./input.js";
import { policyForm } from "./policyview.js";
import { bringIntoView, showVerdict } from "./verdictview.js";

/** @typedef {import("./finality.js").Genesis} Genesis */

/**
 * Returns the receipt and the document among files that came together. It throws if that would leave one out, or
 * needs a guess. A genesis file is never taken from them, because a forger would send one too.
 * @param {File[]} files
 */
async function sortFiles(files) {
  const names = files.map((file) => file.name).join(", ");
  const refusal = (/** @type {string} */ why) => new Error(`Nothing was checked, because ${why}.`);
  if (files.length > 2) throw refusal(`you gave ${files.length} files. Give one receipt, and at most one file to compare with it`);
  const succeeds = (/** @type {Promise<unknown>} */ reading) => reading.then(() => true, () => false);
  const receipts = await Promise.all(files.map(isReceipt));
  const [first, second] = receipts.includes(true) ? receipts : await Promise.all(files.map(isTimeStamp)); // one can be recorded too
  if (first === second) {
    throw refusal(`${first ? "both files are receipts" : "neither file is a readable receipt"}: ${names}. Give each one to its own field`);
  }
  const [receipt, other] = first ? files : [files[1], files[0]];
  if (!await succeeds(other.slice(0, 1).arrayBuffer())) {
    throw refusal(`${other.name} is a folder, or cannot be read. Give it alone to the field for the file or folder`);
  }
  if (await succeeds(readText(other, MAX_GENESIS_BYTES).then(parseGenesis))) {
    throw refusal(`${other.name} is a genesis file. If you trust it, give it to the field for the genesis file`);
  }
  return [receipt, other];
}

/**
 * Returns a form that takes a receipt as a file or as text. demands is a form for what must be on record, and parts has
 * the pieces of both. check takes a receipt that the user has not chosen, so it leaves the focus where it is.
 * @param {import("./check.js").Chain | null} chain
 * @param {{label: string, folders: boolean}} [onlyField] for the document, in a page that has one receipt for good
 */
export function receiptForm(chain, onlyField) {
  const out = h("div", { id: "result" });
  let latest = new AbortController();
  /** @type {Blob | null} */
  let receipt = null;
  /** @type {ReturnType<typeof showVerdict> & {hasItems: boolean} | null} */
  let shown = null;
  const begin = (/** @type {Blob | null} */ file) => {
    latest.abort();
    const waiting = h("p", { class: "quiet" }, "Checking…");
    [latest, receipt, shown] = [new AbortController(), file, null];
    fill(out, waiting);
    return { signal: latest.signal, waiting };
  };
  const fail = (/** @type {HTMLElement} */ message, /** @type {boolean} */ reveal) => {
    fill(out, message);
    if (reveal) bringIntoView(message);
  };
  const check = async (/** @type {Blob} */ file, /** @type {boolean} */ reveal) => {
    const { signal, waiting } = begin(file);
    if (demands.busy) return; // the form calls again
    let done = 0;
    const draw = throttled(200, () => setText(waiting, `Checking… ${plural(done, "item")} so far`));
    try {
      const checked = await checkFile(file, demands, trust, chain, (items) => {
        if (signal.aborted) throw signal.reason;
        done = items;
        draw();
      });
      if (signal.aborted) return;
      const { batch } = checked;
      receipt = copyOfChecked(checked) ?? file; // the file may change
      demands.askForPath(batch !== null && "format" in batch && batch.format === ARCHIVE);
      shown = { ...showVerdict(checked, demands, onlyField ? undefined : chooseFile), hasItems: batch !== null };
      fill(out, shown.element);
      if (reveal) shown.reveal();
    } catch (error) {
      if (signal.aborted) return;
      fail(error instanceof UnreadableLog ? cannotRead(error.message, error.cause)
        : cannotRead(file instanceof File ? file.name : "the text", error), reveal);
    }
  };
  const checkNew = (/** @type {Blob} */ file, reveal = true) => {
    demands.trusted = ""; // it was for the last block of another receipt
    return check(file, reveal);
  };
  const useSeveral = async (/** @type {File[]} */ files) => {
    if (onlyField) return demands.refuse(plural(files.length, "file"), "give one document at a time.");
    const { signal } = begin(null);
    const sorted = await sortFiles(files).catch((/** @type {Error} */ error) => error);
    if (signal.aborted) return;
    if (sorted instanceof Error) return fail(h("p", { class: "error", role: "alert" }, sorted.message), true);
    demands.useFile(sorted[1]);
    checkNew(sorted[0]);
  };
  const again = (reveal = false) => receipt && check(receipt, reveal);
  const demands = demandsForm({
    content: () => again(Boolean(demands.content)), // otherwise the form has a message, or the user goes on there
    items: () => shown && !shown.hasItems ? shown.update() : again(), record: () => shown?.update(),
  }, useSeveral, onlyField);
  const chooseFile = () => /** @type {HTMLElement} */ (demands.fileForm.querySelector("#thefile")).click();
  const trust = Object.assign(genesisForm(chain?.genesis ?? null, again), { policy: null, tlogProof: null });
  const witnesses = policyForm(trust, again);
  const form = h("div", {},
    dropZone("receiptfile", "Choose a receipt or a proof, or drop it here", checkNew, { useSeveral }), pasteForm(checkNew), trust.form,
    witnesses);
  return {
    form, out, check: (/** @type {Blob} */ file) => checkNew(file, false), demands: h("div", {}, demands.fileForm, demands.otherForm),
    parts: { file: demands.fileForm, others: [demands.otherForm, trust.form, witnesses] },
    useFiles: (/** @type {File[]} */ files) => files.length === 1 ? demands.useFile(files[0]) : useSeveral(files),
  };
}

/** @param {(receipt: Blob) => void} check */
function pasteForm(check) {
  const text = /** @type {HTMLTextAreaElement} */ (h("textarea", {
    id: "receipt", rows: 4, spellcheck: "false", placeholder: '{"header":{…',
  }));
  return h("details", {},
    h("summary", {}, "Paste the text of a receipt"),
    h("form", {
      submit: (/** @type {Event} */ e) => {
        e.preventDefault();
        check(new Blob([trimValue(text.value)]));
      },
    },
      h("label", { for: "receipt" }, "Text of the receipt"),
      text,
      h("button", {}, "Verify")));
}

/**
 * Returns a form for the genesis file of the receipt's chain, and for a recovery that the user trusts.
 * @param {Genesis | null} genesis that of the chain, if it is known
 * @param {(reveal?: boolean) => void} changed
 */
function genesisForm(genesis, changed) {
  const about = h("div", { role: "status", id: "genesis" });
  /** @type {{form: HTMLElement, genesis: Genesis | null, recoveries: string[]}} */
  const trust = { form: h("div", {}), genesis, recoveries: [] };
  const describe = () =>
    fill(about, trust.genesis && h("p", {}, `Chain ${trust.genesis.name}, genesis hash ${trust.genesis.hash}`));
  const hint = h("p", { role: "status", class: "quiet" });
  const recovery = h("input", {
    type: "text", id: "recovery", autocomplete: "off", spellcheck: "false", placeholder: "64 hex digits",
    input: () => {
      const before = trust.recoveries.join();
      const entered = readHashes(/** @type {HTMLInputElement} */ (recovery).value);
      setText(hint, entered ? "" : "A hash has 64 hex digits. Put commas between several.");
      trust.recoveries = entered ?? [];
      if (trust.recoveries.join() !== before) changed();
    },
  });
  describe();
  trust.form = h("details", { id: "genesisform" },
    h("summary", {},
      genesis
        ? "The receipt is of another chain, or its validators were replaced"
        : "You have the genesis file of the chain"),
    h("p", { class: "about" },
      "The genesis file shows whether the sender has signed the transaction. If the chain has validators, "
        + "the file also proves that they made the receipt’s last block final. You then need no hash."),
    dropZone("genesisfile", "Choose the genesis file or drop it here", async (file) => {
      try {
        trust.genesis = await parseGenesis(await readText(file, MAX_GENESIS_BYTES));
        describe();
      } catch (error) {
        trust.genesis = null;
        fill(about, cannotRead(file.name, error));
      }
      changed(trust.genesis !== null);
    }),
    about,
    h("label", { for: "recovery" },
      "SHA-256 of a recovery, if the validators of this chain were replaced by one that you trust"),
    recovery, hint);
  return trust;
}
