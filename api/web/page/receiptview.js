// The forms with which people verify a receipt. The node's page and the offline file use them.

import { ARCHIVE, Damage, kindOfReceipt } from "./batch.js";
import { toHex } from "./bytes.js";
import { compareBatch, compareItem, UnreadableLog } from "./compare.js";
import { fill, h, setText, throttled } from "./dom.js";
import { cannotRead, dropZone } from "./drop.js";
import { MAX_GENESIS_BYTES, parseGenesis } from "./finality.js";
import { plural } from "./format.js";
import { readHashes, readText, trimValue } from "./input.js";
import { checkReceipt, MAX_RECEIPT_BYTES } from "./receipt.js";
import { sha256OfBlob } from "./sha256.js";
import { showVerdict } from "./verdictview.js";

/**
 * @typedef {import("./finality.js").Genesis} Genesis
 * @typedef {import("./verdict.js").Known} Known
 * @typedef {import("./verdictview.js").Demands} Demands
 * @typedef {(height: number) => Promise<Known | null>} KnownAt returns the trusted hash at a height, if there is one
 * @typedef {{knownAt?: KnownAt, genesis?: Genesis | null,
 *   standingOf?: (id: string) => Promise<import("./verdict.js").Standing | null>}} Chain what a page knows of its chain
 */

/**
 * Reads a receipt, or compares the receipt file of a batch. raw is the receipt that decides.
 * @param {Blob} file @param {Demands} demands @param {import("./batch.js").Trust} trust
 * @param {(items: number) => void} progress
 */
async function readReceipt(file, { content }, trust, progress) {
  const kind = await kindOfReceipt(file);
  if (kind === "") return { raw: await readText(file, MAX_RECEIPT_BYTES), batch: null };
  try {
    const batch = await (kind === "item" ? compareItem(file, content) : compareBatch(file, content, trust, progress));
    return { raw: batch.receipt, batch };
  } catch (error) {
    if (error instanceof Damage) return { raw: null, batch: error };
    throw error;
  }
}

/**
 * Checks a receipt, and asks what the page knows about it.
 * @param {Uint8Array} raw @param {import("./batch.js").Trust} trust @param {Chain} chain
 */
async function checkWithChain(raw, trust, { knownAt, standingOf, genesis = null }) {
  const v = await checkReceipt(raw, trust.genesis, trust.recoveries);
  const own = v.consistent && v.genesis?.hash === genesis?.hash ? v.receipt : null; // the page knows only its own chain
  const [known = null, standing = null] = own ? await Promise.all([knownAt?.(own.tip.height), standingOf?.(v.id)]) : [];
  if (known && v.genesis !== genesis) known.required = false; // the user has chosen a genesis file
  return { v, known, standing };
}

/**
 * Returns a form that takes a receipt as a file or as text. demands is a form for its file and signer.
 * @param {Chain} chain
 */
export function receiptForm(chain) {
  const out = h("div", { id: "result" });
  let latest = new AbortController();
  /** @type {Blob | null} */
  let receipt = null;
  /** @type {ReturnType<typeof showVerdict> | null} */
  let shown = null;
  const again = () => receipt && check(receipt);
  const demands = demandsForm(again, () => shown?.update());
  const trust = genesisForm(chain.genesis ?? null, again);
  const check = async (/** @type {Blob} */ file) => {
    latest.abort();
    latest = new AbortController();
    const { signal } = latest;
    const waiting = h("p", { class: "quiet" }, "Checking…");
    [receipt, shown] = [file, null];
    fill(out, waiting);
    if (demands.busy) return; // the form calls again
    let done = 0;
    const draw = throttled(200, () => setText(waiting, `Checking… ${plural(done, "item")} so far`));
    try {
      const { raw, batch } = await readReceipt(file, demands, trust, (items) => {
        if (signal.aborted) throw signal.reason;
        done = items;
        draw();
      });
      if (raw && !batch && !signal.aborted) receipt = new Blob([raw]); // the file may change
      const checked = raw ? await checkWithChain(raw, trust, chain) : { v: null, known: null, standing: null };
      if (signal.aborted) return;
      demands.askForPath(batch !== null && "format" in batch && batch.format === ARCHIVE);
      shown = showVerdict({ ...checked, batch }, demands);
      fill(out, shown.element);
    } catch (error) {
      if (signal.aborted) return;
      fill(out, error instanceof UnreadableLog ? cannotRead(error.message, error.cause)
        : cannotRead(file instanceof File ? file.name : "the text", error));
    }
  };
  const checkNew = (/** @type {Blob} */ file) => {
    demands.trusted = ""; // it was for the last block of another receipt
    return check(file);
  };
  const form = h("div", {},
    dropZone("receiptfile", "Choose a receipt or drop it here", checkNew), pasteForm(checkNew), trust.form);
  return { form, out, check: checkNew, demands: demands.form };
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
 * Returns a form for the file or folder that must be on record, and for who must have signed it.
 * @param {() => void} contentChanged @param {() => void} signerChanged
 */
function demandsForm(contentChanged, signerChanged) {
  const out = h("div", { role: "status", id: "filefound" });
  const field = (/** @type {Record<string, any>} */ attributes) =>
    /** @type {HTMLInputElement} */ (h("input", { type: "text", autocomplete: "off", spellcheck: "false", ...attributes }));
  const from = field({ id: "from", placeholder: "12D3KooW… or a name", input: () => {
    demands.from = from.value;
    signerChanged();
  } });
  const path = field({ id: "filepath", change: () => {
    if (demands.content && "path" in demands.content) demands.content.path = path.value;
    contentChanged();
  } });
  const where = h("div", { hidden: true }, h("label", { for: "filepath" }, "Path of the file, with / between its folders"), path,
    h("p", { class: "about" }, "A browser shows only the name. Add the folders to compare the file with that very path."));
  const demands = {
    form: h("div", { class: "demands" }), content: /** @type {Demands["content"]} */ (null), from: "", trusted: "", busy: false,
    askForPath: (/** @type {boolean} */ ask) => { where.hidden = !ask || !demands.content || "entries" in demands.content; },
  };
  let latest = 0;
  /** @type {(reading: Promise<Demands["content"]> | null, name: string) => Promise<void>} */
  const use = async (reading, name) => {
    const mine = ++latest;
    [demands.busy, demands.content, where.hidden, path.value] = [true, null, true, name];
    fill(out, reading && h("p", { class: "quiet" }, `Reading ${name}…`));
    contentChanged(); // the old verdict is not about this content
    const content = await reading?.catch((error) => cannotRead(name, error)) ?? null;
    if (mine !== latest) return;
    [demands.busy, demands.content] = [false, content instanceof Element ? null : content];
    fill(out, content instanceof Element ? content : content && h("p", { class: "note" },
      "entries" in content ? `${name} has ${plural(content.entries.length, "file")}.`
        : [`${name} has the SHA-256 `, h("code", {}, content.sha256)],
      " ", h("button", { type: "button", class: "small", click: () => use(null, "") }, "Remove")));
    contentChanged();
  };
  const useFile = (/** @type {File} */ blob) => use(sha256OfBlob(blob).then((hash) =>
    ({ name: blob.name, path: blob.name, sha256: toHex(hash), size: blob.size, blob })), blob.name);
  fill(demands.form, dropZone("thefile", "Choose the file, or drop a file or folder here", useFile, use),
    out, where, h("label", { for: "from" }, "Address or organisation that must have signed the record"), from);
  return demands;
}

/**
 * Returns a form for the genesis file of the receipt's chain, and for a recovery that the user trusts.
 * @param {Genesis | null} genesis that of the chain, if it is known
 * @param {() => void} changed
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
      changed();
    }),
    about,
    h("label", { for: "recovery" },
      "SHA-256 of a recovery, if the validators of this chain were replaced by one that you trust"),
    recovery, hint);
  return trust;
}
