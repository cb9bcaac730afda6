// The script of the file that `lp2pnode verify --html` writes.

import { fromBase64, toHex, utf8 } from "./bytes.js";
import { fill, h } from "./dom.js";
import { parseGenesis } from "./finality.js";
import { count } from "./format.js";
import { sha256OfBlob } from "./sha256.js";
import { dropZone, receiptForm } from "./receiptview.js";

/** @typedef {{genesis: any, from: number, hashes: string, at: string}} Trusted as package web writes it */

let recorded = "";

async function startOffline() {
  const [place, file, about, json] = ["place", "file", "about", "trusted"].map((id) => /** @type {HTMLElement} */ (document.getElementById(id)));
  /** @type {Trusted | null} */
  const trusted = JSON.parse(json.textContent || "null");
  const out = h("div", { role: "status", id: "filefound" });
  const checked = (/** @type {import("./receipt.js").Verdict} */ v) => {
    fill(out);
    recorded = v.receipt && v.consistent ? v.receipt.transaction.data : "";
  };
  let form;
  if (trusted === null) {
    form = receiptForm({ checked });
  } else {
    const genesis = await parseGenesis(utf8(JSON.stringify(trusted.genesis)));
    const hashes = toHex(fromBase64(trusted.hashes)).match(/.{64}/g) || [];
    const place = `the chain ${genesis.name}, as the maker of this page knew it on ${trusted.at}`;
    fill(about, `This page knows the chain ${genesis.name}`, genesis.validators !== null && " and its validators",
      hashes.length > 0 && `, with its blocks ${count(trusted.from)} to ${count(trusted.from + hashes.length - 1)} of ${trusted.at}`,
      ". If you trust the person who gave it to you, there is nothing else to compare for these blocks", genesis.validators !== null && ", and for all final ones", ".");
    form = receiptForm({ checked, genesis, knownAt: async (height) => {
      const hash = hashes[height - trusted.from];
      return hash === undefined ? null : { hash, place };
    } });
  }
  place.append(form.form, form.out);
  file.append(dropZone("thefile", "Choose the file or drop it here", async (chosen) => {
    const digest = toHex(await sha256OfBlob(chosen));
    const named = recorded.toLowerCase().includes(digest);
    fill(out, h("p", {}, "SHA-256 ", h("code", {}, digest)),
      h("p", { class: named ? "" : "invalid" }, recorded === "" ? "First verify a valid receipt." : named ? "The record contains this file’s SHA-256." : "The record does not contain this file’s SHA-256."));
  }), out);
}

startOffline();
