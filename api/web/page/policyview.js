// The form in which the user demands witnesses.

import { readTlogProof } from "./checkpoint.js";
import { fill, h } from "./dom.js";
import { cannotRead, dropZone } from "./drop.js";
import { plural } from "./format.js";
import { readText } from "./input.js";
import { MAX_POLICY_BYTES, readPolicy } from "./policy.js";

/** @typedef {{policy: import("./policy.js").Policy | Error | null, tlogProof: Blob | null}} Witnessing */

/**
 * Returns a field for a file, and a line that says which one is in use.
 * @template T
 * @param {string} id @param {string} label @param {(file: File) => Promise<[T, string]>} read gives a value and its description
 * @param {(value: T | Error | null) => void} use
 */
function removableFile(id, label, read, use) {
  const about = h("div", { role: "status", id: id + "about" });
  const remove = h("button", { type: "button", class: "small", click: () => {
    fill(about);
    /** @type {HTMLElement} */ (zone.querySelector("input")).focus();
    use(null);
  } }, "Remove");
  let latest = 0;
  const zone = dropZone(id, label, async (file) => {
    const mine = ++latest;
    const found = await read(file).catch((/** @type {Error} */ error) => error);
    if (mine !== latest) return;
    fill(about, found instanceof Error ? [cannotRead(file.name, found), remove] : h("p", {}, found[1], " ", remove));
    use(found instanceof Error ? found : found[0]);
  });
  return [zone, about];
}

/**
 * Returns a form for a policy and a tlog-proof, which it puts into chosen. A policy that cannot be read stays a demand.
 * @param {Witnessing} chosen @param {(reveal: boolean) => void} changed
 */
export function policyForm(chosen, changed) {
  return h("details", { id: "policyform" },
    h("summary", {}, "Require outside witnesses"),
    h("p", { class: "about" }, "A policy names the witnesses whom you trust. Use your own, and never one that came with the receipt."),
    removableFile("policyfile", "Choose your policy or drop it here", async (file) => {
      const policy = await readPolicy(file);
      return [policy, `${file.name} has ${plural(policy.witnesses.length, "witness", "witnesses")} of ${policy.logs[0].name}.`];
    }, (policy) => {
      chosen.policy = policy;
      changed(policy !== null && !(policy instanceof Error));
    }),
    removableFile("tlogfile", "If the proof does not carry its tlog-proof, choose that file", async (file) => {
      const copy = new Blob([await readText(file, MAX_POLICY_BYTES)]);
      return [copy, `${file.name} is for block ${(await readTlogProof(copy)).height}. It counts only with a policy.`];
    }, (tlogProof) => {
      chosen.tlogProof = tlogProof instanceof Blob ? tlogProof : null;
      changed(chosen.tlogProof !== null && chosen.policy !== null);
    }));
}
