// The script of the file that `lp2pnode verify --html` writes.

import { fromBase64, toHex, utf8 } from "./bytes.js";
import { savedChain } from "./check.js";
import { fill } from "./dom.js";
import { parseGenesis, parsePredecessors } from "./finality.js";
import { count } from "./format.js";
import { receiptForm } from "./receiptview.js";

/** @typedef {{genesis: any, from: number, hashes: string, at: string, predecessors?: unknown[]}} Trusted as package web writes it */

async function startOffline() {
  const [place, file, outcome, about, json] = ["place", "file", "outcome", "about", "trusted"].map((id) =>
    /** @type {HTMLElement} */ (document.getElementById(id)));
  /** @type {Trusted | null} */
  const trusted = JSON.parse(json.textContent || "null");
  let form;
  if (trusted === null) {
    form = receiptForm(null);
  } else {
    const genesis = await parseGenesis(utf8(JSON.stringify(trusted.genesis)));
    const hashes = toHex(fromBase64(trusted.hashes)).match(/.{64}/g) || [];
    const predecessors = await parsePredecessors(trusted.predecessors ?? []);
    fill(about, `This page knows the chain ${genesis.name}`, genesis.validators !== null && " and its validators",
      hashes.length > 0
        && `, with its blocks ${count(trusted.from)} to ${count(trusted.from + hashes.length - 1)} of ${trusted.at}`,
      ".",
      hashes.length > 0 && " If you trust the person who gave it to you, there is nothing else to compare for these blocks.",
      genesis.validators !== null && " For a block that it does not know, it relies on the signatures of the validators.",
      predecessors.length > 0 && ` It also checks the receipts of these earlier ledgers: ${predecessors.map((p) => p.name).join(", ")}.`);
    form = receiptForm({ ...savedChain(genesis, trusted.from, hashes, trusted.at), predecessors });
  }
  place.append(form.form);
  outcome.append(form.out);
  file.append(form.demands);
}

startOffline();
