// Saves the same proof as the flag --proof of the commands.

import { get, getBytes } from "./api.js";
import { fill, h } from "./dom.js";
import { batchOf, recordOf } from "./format.js";
import { transactionID } from "./protocol.js";
import { encodePart, MAX_PROOF_BYTES } from "./prooffile.js";
import { parseReceipt } from "./receipt.js";
import { saveAs } from "./ui.js";

const NAME_BYTES = 200; // of the document's name, so that file systems accept that of the proof

/**
 * Returns the name of a document's proof.
 * @param {string} name as on record, so it may be any text
 */
export function proofName(name) {
  const plain = name.replace(/[\p{Cc}\p{Cf}/\\:*?"<>|]/gu, "_").replace(/^[. ]+/, "");
  const { read } = new TextEncoder().encodeInto(plain, new Uint8Array(NAME_BYTES));
  return `${plain.slice(0, read) || "record"}.proof.html`;
}

/**
 * Saves a proof with the genesis file of the page's node.
 * @param {Blob} receipt of any kind @param {string} name of the document or folder
 */
export async function saveProof(receipt, name) {
  const tooLarge = new Error(`The proof would have more than ${MAX_PROOF_BYTES >> 20} MiB. Pass on the receipt file itself.`);
  if (receipt.size > MAX_PROOF_BYTES) throw tooLarge;
  const [[before, after], genesis, raw] = await Promise.all([get("/web/proof.json"), getBytes("/v1/genesis"), receipt.arrayBuffer()]);
  const proof = before + encodePart("RECEIPT", new Uint8Array(raw)) + encodePart("GENESIS", genesis) + after;
  if (proof.length > MAX_PROOF_BYTES) throw tooLarge; // it is ASCII
  saveAs(proofName(name), proof, "text/html");
}

/**
 * Returns a button that saves the proof of one record. The root of an archive or a log gets none, because its receipt
 * has no items.
 * @param {Uint8Array} raw the receipt
 */
export function proofButton(raw) {
  const { transaction } = parseReceipt(raw);
  if (batchOf(transaction.data)) return null;
  const failure = h("span", { role: "alert" });
  const save = async () => {
    fill(failure);
    const file = new Blob([/** @type {BlobPart} */ (raw)]);
    await saveProof(file, recordOf(transaction.data).file?.name ?? "record-" + (await transactionID(transaction)).slice(0, 12));
  };
  const fail = (/** @type {Error} */ error) => fill(failure, " ", h("span", { class: "error" }, `No proof was saved: ${error.message}`));
  return h("span", {},
    h("button", { type: "button", id: "saveproof", class: "primary", click: () => save().catch(fail) }, "Save the proof"), failure);
}
