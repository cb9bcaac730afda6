// The view Receipt: save and verify a receipt.

import { getBytes, loaded, Problem } from "./api.js";
import { fill, h, throttled } from "./dom.js";
import { readHash } from "./input.js";
import { errorMessage, saveAs, section } from "./ui.js";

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
      section("File or folder, and requirements (optional)", "", demands)),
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
  const again = throttled(250, () => {
    if (!asking && !done && !signal.aborted) ask().catch((error) => fill(saving, errorMessage(error)));
  });
  for (const kind of ["final", "status"]) live.on(kind, again, signal);
}
