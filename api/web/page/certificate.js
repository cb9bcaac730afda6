// What the print of a valid verdict has below its sentence. Its reader has no node and no page.

import { h } from "./dom.js";
import { OBSOLETE } from "./findings.js";
import { recordOf, utc } from "./format.js";

/**
 * @param {import("./receipt.js").Verdict} v @param {import("./conclusion.js").Conclusion} found
 * @param {HTMLElement[]} claims the rows of what the receipt says
 * @param {boolean} isBatch the record is a root, so no node has the receipt of the document
 */
export function certificateOf({ genesis, id, receipt, final }, found, claims, isBatch) {
  const { status, notice, organisation, witnessed, vouching, reservations } = found;
  const { tip, transaction, finality } = /** @type {import("./receipt.js").Receipt} */ (receipt);
  const byGenesis = final && genesis;
  const hasDocument = isBatch || recordOf(transaction.data).file;
  const command = (/** @type {string} */ text) => h("p", {}, h("code", {}, text));
  return [
    OBSOLETE.includes(status ?? "") && h("p", {}, notice),
    h("dl", { class: "fields" }, claims),
    h("h3", {}, "Who vouches for the date"),
    h("p", {}, vouching),
    final && finality && h("p", { id: "signers" }, `These validators have signed block ${tip.height}: `,
      Object.keys(finality.certificate.signatures).flatMap((address, i) => [i > 0 && ", ", h("code", {}, address)])),
    reservations.length > 0 && h("h3", {}, "Warnings"),
    ...reservations.map((text) => h("p", { class: "reservation" }, text)),
    h("h3", {}, "How to check this certificate"),
    h("p", {}, "Anybody can print such a page, so the paper alone proves nothing."),
    h("ol", {},
      h("li", {}, `Get the proof or the receipt as a file${hasDocument ? ", and the document" : ""}. `,
        isBatch ? "No node can make that receipt again." : "If the proof is lost, each member of the chain can make it again:",
        !isBatch && command(`lp2pnode receipt ${id} --proof proof.html`)),
      h("li", {}, byGenesis
        ? `Ask a member of the chain ${genesis.name} whom you trust for its genesis file. The hash of the chain must be the one above.`
        : `Ask somebody whom you trust for the hash of block ${tip.height} of the chain. It must be the one above.`),
      h("li", {}, `Give ${hasDocument ? "the files" : "the file"} to a verifier that this person has saved for you, or run:`,
        command(`lp2pnode verify proof.html${hasDocument ? " --file DOCUMENT" : ""} ${byGenesis ? "--genesis GENESIS" : "--trust HASH"}`
          + (witnessed ? " --policy YOUR_POLICY" : "")))),
    h("p", {}, `Checked on ${utc(Date.now())}. `,
      status === "unknown" ? "The check could not show whether the issuer has " : "Since then, the issuer may have ",
      `replaced or withdrawn the record${organisation ? ", or reported its key as stolen" : ""}. A member of the chain can look that up.`),
  ];
}
