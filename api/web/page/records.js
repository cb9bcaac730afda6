// The views Records and Receipt: search for a record, make one, and verify a receipt.

import { get, getBytes, loaded, post, Problem, Unreachable } from "./api.js";
import { toHex } from "./bytes.js";
import { fill, h, setText } from "./dom.js";
import { cannotRead, dropZone } from "./drop.js";
import { follow } from "./follow.js";
import { bytes, count, settled, summary } from "./format.js";
import { noRecord, recordList, subjectForm } from "./history.js";
import { readHash } from "./input.js";
import { deleteKey, exportKey, fileRecord, makeKey, readKey, sign, sizeOf, storedKey, storeKey } from "./keys.js";
import { organisationLink } from "./senders.js";
import { sha256OfBlob } from "./sha256.js";
import { ifMined, traits } from "./traits.js";
import {
  accountLink, blockLink, copyable, errorMessage, hasReceipt, saveAs, section, txLink, zoned,
} from "./ui.js";

/** @typedef {import("./main.js").App} App */

/** @type {import("./main.js").View} */
export async function show(app, main, args, signal) {
  const data = /** @type {HTMLTextAreaElement} */ (h("textarea", { id: "data", rows: 4, required: true }));
  const gate = traits.organisations ? (await loaded(app.live, import("./admission.js"))).admission : null;
  fill(main,
    h("h1", { tabindex: "-1" }, "Records"),
    h("p", { class: "about" },
      "A record proves that a file or text existed at a certain time. It contains the SHA-256 of a file, "
        + "not the file itself. After a few blocks, nobody can change or remove it."),
    h("div", { class: "columns" },
      fileSection(app, args[0] === "find" ? args[1] : "", data),
      recordSection(app, data, gate, signal)),
    h("div", { class: "columns" },
      section("Verify a receipt",
        "A receipt proves to others that a transaction is in the chain. That of an archive proves a whole folder.",
        h("p", {}, h("a", { class: "button", href: "#/receipt" }, "Choose a receipt"))),
      section("History of a subject", "A record can name a subject, such as a document or an item.", subjectForm())));
}

/**
 * Returns the receipt of a transaction. On a chain with validators, it is null until their certificate proves it.
 * @param {string} id @param {boolean} certified
 */
async function fetchReceipt(id, certified) {
  try {
    return await getBytes(`/v1/transactions/${encodeURIComponent(id)}/receipt${certified ? "?final=true" : ""}`);
  } catch (error) {
    if (error instanceof Problem && error.code === "not_final") return null;
    throw error;
  }
}

/** @type {import("./main.js").View} */
export async function showReceipt({ live }, main, args, signal) {
  // Only this view needs the checker, so the page loads it here.
  const [{ nodeChain }, { receiptForm }] = await loaded(live, Promise.all([import("./nodefacts.js"), import("./receiptview.js")]));
  const { proofButton } = await loaded(live, import("./proofsave.js"));
  const id = args[0] && (readHash(args[0]) || args[0]);
  const chain = await nodeChain();
  const { form, out, check, demands } = receiptForm(chain);
  const verdict = h("section", { class: "card", id: "outcome" }, h("h2", { class: "hidden" }, "Verdict"), out);
  const about = h("p", { class: "about" },
    "A receipt proves that a transaction is in the chain. This page verifies it in your browser. "
      + "A proof is a receipt that opens in a browser, for people without a node. Of a proof, this page uses only the receipt.");
  const saving = h("div", {});
  fill(main,
    h("h1", { tabindex: "-1" }, "Receipt"),
    about,
    id !== undefined && [saving, verdict],
    h("div", { class: "columns" },
      section(id === undefined ? "Verify a receipt" : "Verify another receipt", "", form),
      section("File or folder, and demands (optional)", "", demands)),
    id === undefined && verdict);
  if (id === undefined) return;
  let [asking, done] = [false, false];
  const ask = async () => {
    asking = true;
    const raw = await fetchReceipt(id, chain.genesis.validators !== null).finally(() => { asking = false; });
    if (raw === null) {
      return fill(saving, h("p", { class: "caution", role: "status" },
        "The receipt is not ready: the validators have to make a block after the record’s final. It will appear here."));
    }
    done = true;
    fill(saving, h("p", {}, proofButton(raw), " ", h("button", {
      type: "button", id: "savereceipt", click: () => saveAs(`receipt-${id.slice(0, 12)}.json`, raw),
    }, "Save the receipt")));
    if (!out.hasChildNodes()) await check(new Blob([raw])); // otherwise the user has chosen another one meanwhile
  };
  await ask();
  const again = () => { if (!asking && !done) ask().catch((error) => fill(saving, errorMessage(error))); };
  for (const kind of ["final", "status"]) live.on(kind, again, signal);
}

/**
 * Returns the records of a hash, and the history of the first one that has any.
 * @param {App} app @param {string} sha256 @param {string} what is searched, in words
 */
async function findRecords(app, sha256, what) {
  const { first: { records, next, behind }, element } = await recordList(app, { sha256 });
  const hash = h("p", { class: "about" }, "SHA-256 ", copyable(sha256));
  if (records.length === 0) {
    /** @type {{id: string, data: string}[]} */
    const mentions = await get(`/v1/records/${sha256}?limit=5`);
    return { found: false, shown: [
      noRecord(`No block on this node’s best chain records ${what}`, behind), hash, element,
      h("p", { class: "about" }, "The chain does not show the files of an archive. Verify those with its receipt file."),
      ...mentions.map((m) => h("p", {}, "Transaction ", txLink(m.id), ` mentions the hash: ${summary(m.data)}`)),
    ] };
  }
  const times = (next ? "at least " : "") + (records.length === 1 ? "once" : records.length + " times");
  const holds = records.some((r) => r.standing.status === "current");
  const versioned = records.find((r) => r.subject || r.standing.successor);
  const history = versioned && await recordList(app, {
    subject: versioned.subject || versioned.id, from: versioned.organisation ?? versioned.from, order: "newest",
  });
  const stolen = records.some((r) => r.standing.status === "stolen");
  return { found: true, shown: [
    h("p", { class: holds && !behind ? "lead valid" : "lead unproved" },
      `Recorded ${times}. The first time was in block ${count(records[0].height)}, dated `, zoned(records[0].timestamp), ".",
      holds && Boolean(behind) && " This node cannot say whether that still holds.",
      !holds && (records.length === 1 ? ` That record was ${stolen ? "signed with a stolen key" : records[0].standing.status}.`
        : ` Each record below was replaced or withdrawn${stolen ? ", or signed with a stolen key" : ""}.`)),
    hash, element,
    history && versioned && h("div", { id: "history" },
      h("h3", {}, versioned.subject ? `History of ${versioned.subject}` : "What came later", ", signed by ",
        versioned.organisation ? organisationLink(versioned.organisation) : accountLink(versioned.from)),
      history.element),
  ] };
}

/**
 * Returns the SHA-256 of a file, and shows the progress. If the file cannot be read, it shows why and returns "".
 * @param {File} file @param {HTMLElement} out @param {string} doing
 */
async function hashFile(file, out, doing) {
  fill(out, h("p", { class: "quiet" }, `${doing} ${bytes(file.size)}…`));
  try {
    return toHex(await sha256OfBlob(file, (done) => fill(out, h("p", { class: "quiet" }, `${doing}: ${bytes(done)} of ${bytes(file.size)}`))));
  } catch (error) {
    fill(out, cannotRead(file.name, error));
    return "";
  }
}

/**
 * Returns the field for a file. It says whether the file is recorded, and otherwise prepares its record.
 * @param {App} app @param {string} hash @param {HTMLTextAreaElement} data
 */
function fileSection(app, hash, data) {
  const place = h("div", { id: "found", role: "status" });
  let prepared = "";
  /** @type {(f: (out: HTMLElement) => Promise<unknown>) => void} */
  const search = (f) => {
    const out = h("div", {}); // its own element, so that a slow search cannot overwrite the next
    fill(place, out);
    f(out).catch((error) => fill(out, errorMessage(error)));
  };
  if (hash) search(async (out) => fill(out, (await findRecords(app, readHash(hash) || hash, "this hash")).shown));
  return section("Is a file recorded?",
    "Your browser computes the file’s SHA-256 and searches for it. It does not upload the file.",
    dropZone("findfile", "Choose a file or drop it here", (file) =>
      search(async (out) => {
        if (data.value === prepared) data.value = ""; // it is the record of another file
        const digest = await hashFile(file, out, "Hashing");
        if (!digest) return;
        const { found, shown } = await findRecords(app, digest, file.name);
        // Not every browser notices a write while it reads, so a second reading has to agree.
        const again = found ? digest : await hashFile(file, out, "Checking");
        if (!again) return;
        if (again !== digest) return fill(out, cannotRead(file.name, new Error("it changed while the page read it. Choose it again.")));
        fill(out, shown);
        if (found || !place.contains(out)) return;
        data.value = prepared = fileRecord(file.name, digest, file.size);
        out.append(h("p", {}, "You can record it now: its name, size and SHA-256 are in the text to record."));
      })),
    place);
}

/**
 * @param {App} app @param {HTMLTextAreaElement} data
 * @param {typeof import("./admission.js").admission | null} gate on a chain with organisations
 * @param {AbortSignal} signal
 */
function recordSection(app, data, gate, signal) {
  const body = h("div", {});
  let ofKey = new AbortController(); // ends when the key or the view changes
  signal.addEventListener("abort", () => ofKey.abort());
  const draw = () => {
    ofKey.abort();
    ofKey = new AbortController();
    if (signal.aborted) return;
    const key = storedKey();
    if (key === null) {
      fill(body, gate ? h("p", {}, "On this chain, an organisation has to admit your key first.") : recordText(data), keyForm(draw));
      return;
    }
    const form = recordForm(app, key, data, ofKey.signal);
    form.hidden = gate !== null;
    fill(body, gate?.(app.live, key, form, ofKey.signal), form, keyInfo(key, draw));
  };
  draw();
  return section("Record a file or text",
    "The record is a signed transaction. Everybody can read it, and nobody can delete it.",
    body);
}

/** @param {HTMLTextAreaElement} data */
function recordText(data) {
  return h("div", {}, h("label", { for: "data" }, "Text to record"), data);
}

/**
 * Lets the user create or import a key, and then calls redraw.
 * @param {() => void} redraw
 */
export function keyForm(redraw) {
  const message = h("p", { class: "error", role: "alert", hidden: true });
  const text = /** @type {HTMLInputElement} */ (h("input", { type: "password", id: "importkey", autocomplete: "off" }));
  return h("div", {},
    h("p", {},
      "You need a key to sign with. Your browser creates and stores it, and never sends it to the node. "
        + "Everybody who uses this browser profile can use the key."),
    h("p", {},
      h("button", {
        type: "button", id: "makekey", class: "primary",
        click: () => {
          makeKey();
          redraw();
        },
      }, "Create a key")),
    h("details", {},
      h("summary", {}, "Import a key from the command line"),
      h("form", {
        submit: (/** @type {Event} */ e) => {
          e.preventDefault();
          try {
            storeKey(readKey(text.value));
            redraw();
          } catch (error) {
            message.hidden = false;
            setText(message, /** @type {Error} */ (error).message);
          }
        },
      },
        h("label", { for: "importkey" }, "Output of lp2pnode key export --clear"),
        text,
        h("button", {}, "Import"),
        message)));
}

/** @param {import("./keys.js").Key} key @param {() => void} redraw */
function keyInfo(key, redraw) {
  return h("p", {},
    "Your account: ", accountLink(key.address), ". ",
    h("button", {
      type: "button", class: "small",
      click: () => saveAs(`lp2pnode-${key.address.slice(-8)}.key`, exportKey(key) + "\n"),
    }, "Export key"),
    " ",
    h("button", {
      type: "button", class: "small",
      click: () => {
        if (!window.confirm("Delete the key? Without an exported copy, nobody can use this account again.")) return;
        deleteKey();
        redraw();
      },
    }, "Delete key"));
}

/**
 * @param {App} app
 * @param {import("./keys.js").Key} key
 * @param {HTMLTextAreaElement} data
 * @param {AbortSignal} signal
 */
function recordForm(app, key, data, signal) {
  const { live, params } = app;
  const fee = /** @type {HTMLInputElement} */ (h("input", {
    id: "fee", type: "number", min: 0, step: 1, value: 0, inputmode: "numeric",
  }));
  const message = h("div", { role: "status", id: "recorded" });
  /** @type {{text: string, signed: string} | null} if the response is lost, the same bytes are sent redraw */
  let unanswered = null;
  const submit = async () => {
    const text = data.value;
    if (sizeOf(text) > params.max_data_bytes) {
      throw new Error(`The text has ${bytes(sizeOf(text))}, `
        + `but this chain allows at most ${bytes(params.max_data_bytes)}. Record a file’s SHA-256 instead.`);
    }
    const account = await get("/v1/accounts/" + key.address);
    const genesis = (await get("/v1/status")).genesis;
    if (unanswered?.text !== text) {
      unanswered = {
        text,
        signed: await sign(key, { amount: 0, data: text, fee: Number(fee.value), nonce: account.next_nonce, to: "" },
          genesis),
      };
    }
    const { id } = await post("/v1/transactions", unanswered.signed);
    unanswered = null;
    follow(id);
    data.value = "";
    const status = h("span", {}, "It is waiting for a block.");
    const receipt = h("a", { class: "button", href: "#/receipt/" + id, hidden: true }, "Receipt");
    fill(message,
      h("p", { class: "lead" }, "Submitted: ", txLink(id)),
      h("p", { id: "recordstatus", class: "about" }, status, " ", receipt));
    const watch = async () => {
      const st = await get("/v1/transactions/" + id, signal);
      if (!message.contains(status)) return;
      if (st.state !== "included") {
        setText(status, `It is ${st.state}.`);
      } else {
        fill(status, "It is in ", blockLink(st.included.block, "block " + count(st.included.height)), ", ",
          settled(st.included), ".");
      }
      // Otherwise the link stays and keeps the focus.
      receipt.hidden = st.state !== "included" || !hasReceipt(st.included, live.status);
    };
    for (const kind of ["block", "final"]) live.on(kind, () => { watch().catch(() => {}); }, signal);
  };
  const button = /** @type {HTMLButtonElement} */ (h("button", { class: "primary", id: "record" }, "Sign and record"));
  return h("form", {
    submit: async (/** @type {Event} */ e) => {
      e.preventDefault();
      if (button.getAttribute("aria-disabled") === "true") return; // a second click must not record it twice
      button.setAttribute("aria-disabled", "true");
      try {
        await submit();
      } catch (error) {
        if (error instanceof Problem && error.status < 500) unanswered = null; // the node has refused it
        fill(message, errorMessage(error),
          error instanceof Unreachable && h("p", {}, "Press the button again. The text will not be recorded twice."));
      }
      button.removeAttribute("aria-disabled");
    },
  },
    recordText(data),
    !traits.organisations && [
      h("label", { for: "fee" }, "Fee, in units"),
      fee,
      h("p", { class: "about" }, `A record without a fee is ${ifMined("mined", "included")} if the block has space left.`),
    ],
    button, message);
}
