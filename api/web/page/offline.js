// The script of the file that `lp2pnode verify --html` writes.

import { fromBase64, toHex, utf8 } from "./bytes.js";
import { fill } from "./dom.js";
import { parseGenesis } from "./finality.js";
import { count } from "./format.js";
import { receiptForm } from "./receiptview.js";

/** @typedef {{genesis: any, from: number, hashes: string, at: string}} Trusted as package web writes it */

async function startOffline() {
  const [place, file, outcome, about, json] = ["place", "file", "outcome", "about", "trusted"].map((id) =>
    /** @type {HTMLElement} */ (document.getElementById(id)));
  /** @type {Trusted | null} */
  const trusted = JSON.parse(json.textContent || "null");
  let form;
  if (trusted === null) {
    form = receiptForm({});
  } else {
    const genesis = await parseGenesis(utf8(JSON.stringify(trusted.genesis)));
    const hashes = toHex(fromBase64(trusted.hashes)).match(/.{64}/g) || [];
    const place = `the chain ${genesis.name}, as the maker of this page knew it on ${trusted.at}`;
    fill(about, `This page knows the chain ${genesis.name}`, genesis.validators !== null && " and its validators",
      hashes.length > 0
        && `, with its blocks ${count(trusted.from)} to ${count(trusted.from + hashes.length - 1)} of ${trusted.at}`,
      ". If you trust the person who gave it to you, there is nothing else to compare for these blocks",
      genesis.validators !== null && ", and for all final ones",
      ".");
    form = receiptForm({ genesis, knownAt: async (height) => {
      const hash = hashes[height - trusted.from];
      return hash === undefined ? null : { hash, place, final: genesis.validators !== null };
    } });
  }
  place.append(form.form);
  outcome.append(form.out);
  file.append(form.demands);
}

startOffline();
