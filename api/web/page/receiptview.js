// The verification of a receipt as a form and a list of steps. The node's page and the offline file
// use it.

import { toHex } from "./bytes.js";
import { fill, h, setText } from "./dom.js";
import { bytes, count, fileOf, utc } from "./format.js";
import { MAX_GENESIS_BYTES, parseGenesis } from "./finality.js";
import { joinValue, readHash, readHashes, readText, trimValue } from "./input.js";
import { checkReceipt, MAX_RECEIPT_BYTES } from "./receipt.js";
import { sha256OfBlob } from "./sha256.js";
import { conclude } from "./verdict.js";

/**
 * @typedef {import("./finality.js").Genesis} Genesis
 * @typedef {import("./receipt.js").Verdict} Verdict
 * @typedef {import("./verdict.js").Known} Known
 * @typedef {import("./verdict.js").ChosenFile} ChosenFile
 * @typedef {(height: number) => Promise<Known | null>} KnownAt returns the trusted hash at a height, if there is one
 */

/**
 * Shows the conclusion, what the receipt says, and each step. The conclusion changes when the tip's hash
 * is compared.
 * @param {Verdict} v
 * @param {Known | null} known
 * @param {{file: ChosenFile | null, from: string}} demands
 */
function showVerdict(v, known, demands) {
  const r = v.receipt;
  let trustedHash = "";
  const lead = h("p", { role: "status", id: "verdict" });
  const basis = h("p", { id: "basis" });
  const claims = h("dl", { class: "fields claimed" });
  const print = h("button", { type: "button", id: "print", hidden: true, click: () => window.print() },
    "Print as a certificate");
  const compare = /** @type {HTMLDetailsElement} */ (h("details", { id: "comparing" }));
  const all = h("div", {});
  const update = () => {
    const found = conclude(v, trustedHash, known, demands.file, demands.from);
    all.className = "verdict " + found.state;
    lead.className = "lead " + found.state;
    setText(lead, found.words);
    setText(basis, found.basis);
    print.hidden = found.state !== "valid";
    if (!compare.contains(document.activeElement)) compare.open = found.state === "unproved";
    if (v.consistent && r) fill(claims, claimsOf(v, found.by));
  };
  if (v.consistent && r) {
    fill(compare,
      h("summary", {}, "Compare the hash with somebody you trust"),
      compareTip(r, (hash) => {
        trustedHash = hash;
        update();
      }));
  }
  update();
  fill(all,
    h("h2", { class: "printed" }, "Certificate of a record"),
    lead, basis,
    v.consistent && r && [claims, h("p", {}, print), compare],
    h("details", { open: v.steps.some((x) => x.outcome === "invalid") },
      h("summary", {}, "Every step of the check"),
      h("ol", { class: "steps" },
        v.steps.map((x) =>
          h("li", { class: x.outcome, "data-step": x.name },
            h("h3", {}, h("span", { class: "mark" }, x.outcome), " ", x.title),
            h("p", { class: "about" }, x.about),
            h("p", { class: "detail" }, x.detail))))));
  return { element: all, update };
}

/**
 * Returns what a consistent receipt says.
 * @param {Verdict} v @param {string} [by] by when the record existed, if it is proved
 */
function claimsOf(v, by) {
  const r = /** @type {import("./receipt.js").Receipt} */ (v.receipt);
  const { data, from } = r.transaction;
  const file = fileOf(data);
  const row = (/** @type {string} */ label, /** @type {any} */ value) =>
    h("div", { class: "fact" }, h("dt", {}, label), h("dd", { class: "value" }, value));
  return [
    file
      ? [row("Recorded file", `${file.name}, ${bytes(file.size)}`), row("SHA-256", h("code", {}, file.sha256))]
      : row("Recorded text", h("pre", { class: "text", tabindex: "0" }, data || "(no data)")),
    row("On record by", by ?? "not proved"),
    row("Date of its block",
      `${utc(r.header.timestamp)}, as stated by the producer of block ${count(r.header.height)}`),
    row(by || v.signed ? "Signed by" : "Sender, not proved", h("code", {}, from)),
    row("Position",
      `transaction ${count(r.tx_index + 1)} of ${count(r.tx_count)} in block `
        + `${count(r.header.height)}${v.genesis ? " of the chain " + v.genesis.name : ""}`),
    row("Transaction", h("code", {}, v.id)),
    row("Leads to block", [count(r.tip.height) + ", ", h("code", {}, r.tip.hash)]),
  ].flat();
}

/**
 * Shows the hash of the tip and a field for the hash from a trusted source.
 * @param {import("./receipt.js").Receipt} r
 * @param {(hash: string) => void} compared is called with each complete hash, and otherwise with ""
 */
function compareTip({ header, tip: { hash, height } }, compared) {
  const result = h("p", { role: "status", id: "trusted" });
  const field = h("input", {
    type: "text", id: "trust", autocomplete: "off", spellcheck: "false", placeholder: "64 hex digits",
    input: () => {
      const { value } = /** @type {HTMLInputElement} */ (field);
      const got = readHash(value);
      const complete = got !== "";
      compared(got);
      const same = got === hash || got === header.hash;
      result.className = complete ? (same ? "valid" : "invalid") : "quiet";
      result.textContent = !complete ? (joinValue(value) === "" ? "" : "A hash has 64 hex digits.")
        : same ? "The hashes are the same." : "The hashes differ.";
    },
  });
  return h("div", { class: "compare" },
    h("p", {},
      `Get the hash of block ${count(height)} from a source that you trust, such as another node or a colleague. `
        + "It must be this one:"),
    h("p", {}, h("code", { id: "tiphash" }, hash)),
    h("label", { for: "trust" }, "Hash from a trusted source"),
    field, result);
}

/**
 * Returns a form that takes a receipt as a file or as text. demands is a form for its file and signer.
 * @param {{knownAt?: KnownAt, genesis?: Genesis | null}} use genesis is that of the chain, if it is known
 */
export function receiptForm({ knownAt, genesis = null }) {
  const out = h("div", { id: "result" });
  let latest = 0;
  /** @type {Blob | null} */
  let receipt = null;
  /** @type {ReturnType<typeof showVerdict> | null} */
  let shown = null;
  const demands = demandsForm(() => shown?.update());
  const trust = genesisForm(genesis, () => receipt && check(receipt));
  const check = async (/** @type {Blob} */ file) => {
    const mine = ++latest;
    receipt = file;
    shown = null;
    fill(out, h("p", { class: "quiet" }, "Checking…"));
    const raw = await readText(file, MAX_RECEIPT_BYTES).catch((error) => cannotRead(file, error));
    if (mine !== latest) return; // there is a newer receipt
    if (raw instanceof Element) return fill(out, raw);
    receipt = new Blob([raw]); // the file may change
    const v = await checkReceipt(raw, trust.genesis, trust.recoveries);
    const own = v.consistent && v.genesis?.hash === genesis?.hash; // knownAt has the hashes of its own chain
    const known = own && v.receipt && knownAt ? await knownAt(v.receipt.tip.height) : null;
    if (mine !== latest) return;
    if (known && v.genesis !== genesis) known.required = false; // the user has chosen a genesis file
    shown = showVerdict(v, known, demands);
    fill(out, shown.element);
  };
  const text = /** @type {HTMLTextAreaElement} */ (h("textarea", {
    id: "receipt", rows: 4, spellcheck: "false", placeholder: '{"header":{…',
  }));
  const form = h("div", {},
    dropZone("receiptfile", "Choose a receipt or drop it here", check),
    h("details", {},
      h("summary", {}, "Paste the text of a receipt"),
      h("form", {
        submit: (/** @type {Event} */ e) => {
          e.preventDefault();
          check(new Blob([trimValue(text.value)]));
        },
      },
        h("label", { for: "receipt" }, "Text of the receipt"),
        text,
        h("button", {}, "Verify"))),
    trust.form);
  return { form, out, check, demands: demands.form };
}

/**
 * Returns a form for the file that must be on record, and for who must have signed it.
 * @param {() => void} changed
 */
function demandsForm(changed) {
  const demands = { form: h("div", {}), file: /** @type {ChosenFile | null} */ (null), from: "" };
  const out = h("div", { role: "status", id: "filefound" });
  const use = (/** @type {ChosenFile | null} */ file) => {
    demands.file = file;
    changed();
    fill(out, file && h("p", { class: "note" }, `${file.name} has the SHA-256 `, h("code", {}, file.sha256), " ",
      h("button", { type: "button", class: "small", click: () => use(null) }, "Remove")));
  };
  const from = h("input", {
    type: "text", id: "from", autocomplete: "off", spellcheck: "false", placeholder: "12D3KooW…",
    input: () => {
      demands.from = joinValue(/** @type {HTMLInputElement} */ (from).value);
      changed();
    },
  });
  fill(demands.form,
    dropZone("thefile", "Choose the file or drop it here", async (file) => {
      try {
        use({ name: file.name, sha256: toHex(await sha256OfBlob(file)), size: file.size });
      } catch (error) {
        use(null);
        fill(out, cannotRead(file, error));
      }
    }),
    out, h("label", { for: "from" }, "Address that must have signed the record"), from);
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
        fill(about, cannotRead(file, error));
      }
      changed();
    }),
    about,
    h("label", { for: "recovery" },
      "SHA-256 of a recovery, if the validators of this chain were replaced by one that you trust"),
    recovery, hint);
  return trust;
}

/**
 * Returns the message that a file cannot be used.
 * @param {Blob} file @param {unknown} error
 */
function cannotRead(file, error) {
  return h("p", { class: "error", role: "alert" },
    `Cannot read ${file instanceof File ? file.name : "the text"}: ${/** @type {Error} */ (error).message}`);
}

/**
 * Returns a field for one file, on which files can also be dropped.
 * @param {string} id
 * @param {string} label
 * @param {(file: File) => any} use
 */
export function dropZone(id, label, use) {
  const field = /** @type {HTMLInputElement} */ (h("input", { type: "file", id, change: () => {
    if (field.files && field.files[0]) use(field.files[0]);
    field.value = "";
  } }));
  /** @type {HTMLElement} */
  const zone = h("div", { class: "drop", dragover: (/** @type {Event} */ e) => {
    e.preventDefault();
    zone.classList.add("over");
  }, dragleave: () => zone.classList.remove("over"), drop: (/** @type {DragEvent} */ e) => {
    e.preventDefault();
    zone.classList.remove("over");
    const file = e.dataTransfer && e.dataTransfer.files[0];
    if (file) use(file);
  } }, h("label", { for: id }, label), field);
  return zone;
}
