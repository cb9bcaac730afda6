// The whole check of a receipt of any kind: read it, gather what the page knows, and conclude. Both pages call this.

import { Damage, kindOfReceipt } from "./batch.js";
import { judgeItems } from "./batchverdict.js";
import { compareBatch, compareItem } from "./compare.js";
import { conclusionOf } from "./conclusion.js";
import { NOT_PROVED, NOT_VALID, Report } from "./findings.js";
import { foreignFormatOf } from "./formats.js";
import { readText } from "./input.js";
import { DamagedProof, encodePart, isProof, readProof } from "./prooffile.js";
import { checkReceipt, MAX_RECEIPT_BYTES, parseReceipt } from "./receipt.js";
import { judgeReceipt } from "./verdict.js";
import { testimonyOf } from "./witness.js";

/**
 * @typedef {import("./receipt.js").Receipt} Receipt
 * @typedef {import("./receipt.js").Verdict} Verdict
 * @typedef {import("./verdict.js").Demands} Demands
 * @typedef {import("./verdict.js").Facts} Facts
 * @typedef {{genesis: import("./finality.js").Genesis, factsOf: (r: Receipt, id: string, laterNeeded: number) => Promise<Facts>,
 *   predecessors?: import("./finality.js").Genesis[]}}
 *   Chain what a page knows of its chain. laterNeeded is how many later batches of a log can change the verdict.
 * @typedef {{raw: Uint8Array | null, v: Verdict | null, batch: import("./compare.js").Comparison | Damage | null,
 *   facts: Facts, damagedProof?: string, foreign?: string, carried?: Uint8Array}} Checked raw is the receipt that decides.
 *   It and v are null if a receipt file has none, if a proof is damaged, or if the file is in the format foreign, which
 *   a page cannot check. carried is the tlog-proof that a proof has.
 */

// Many of these formats ignore what a file begins with, so an altered document could pose as a proof.
const DOCUMENT_TYPE = /^(image|audio|video|message)\/|^application\/(pdf|rtf|msword|vnd\.|.*zip)/;

/**
 * Reports whether a file is a receipt of any kind, or a proof. It reads only the start of a large file.
 * @param {Blob} file
 */
export async function isReceipt(file) {
  if (DOCUMENT_TYPE.test(file.type)) return false;
  try {
    return await isProof(file) || await kindOfReceipt(file) !== "" || Boolean(parseReceipt(await readText(file, MAX_RECEIPT_BYTES)));
  } catch {
    return false;
  }
}

/**
 * @param {Blob} file @param {Demands} demands @param {import("./batch.js").Trust} trust
 * @param {(items: number) => void} progress
 */
async function readReceipt(file, demands, trust, progress) {
  const kind = await kindOfReceipt(file);
  if (kind === "") return { raw: await readText(file, MAX_RECEIPT_BYTES), batch: null };
  try {
    const batch = await (kind === "item" ? compareItem(file, demands) : compareBatch(file, demands, trust, progress));
    return { raw: batch.receipt, batch };
  } catch (error) {
    if (error instanceof Damage) return { raw: null, batch: error };
    throw error;
  }
}

/**
 * Checks a receipt, or that of a proof, and compares the items of a batch with the demanded content, text and name.
 * It throws if a file cannot be read.
 * @param {Blob} file @param {Demands} demands
 * @param {import("./batch.js").Trust & Partial<import("./policyview.js").Witnessing>} trust @param {Chain | null} chain
 * @param {(items: number) => void} [progress] is called often, and may throw to end the work
 * @returns {Promise<Checked>}
 */
export async function checkFile(file, demands, trust, chain, progress = () => {}) {
  let proof;
  try {
    proof = await readProof(file);
  } catch (error) {
    if (error instanceof DamagedProof) return { raw: null, v: null, batch: null, facts: {}, damagedProof: error.message };
    throw error;
  }
  const body = proof ? new Blob([/** @type {BlobPart} */ (proof.receipt)]) : file;
  const foreign = await foreignFormatOf(body);
  if (foreign) return { raw: null, v: null, batch: null, facts: {}, foreign };
  // A user who has chosen another genesis file asks about that ledger alone.
  const predecessors = trust.predecessors ?? (trust.genesis === chain?.genesis ? chain?.predecessors : []);
  const { raw, batch } = await readReceipt(body, demands, { ...trust, predecessors }, progress);
  const v = raw && await checkReceipt(raw, trust.genesis, trust.recoveries, predecessors);
  const carried = proof?.tlogProof.length ? proof.tlogProof : undefined;
  const checked = { raw, v, batch, carried, facts: {} };
  if (!v?.consistent || !v.receipt) return checked;
  if (trust.policy) v.testimony = await testimonyOf(v.receipt, trust.policy, trust.tlogProof ?? (carried ? new Blob([/** @type {BlobPart} */ (carried)]) : null));
  if (!chain || v.genesis?.hash !== chain.genesis.hash) return checked;
  const waiting = batch && "log" in batch ? batch.log.waiting.length : 0;
  const facts = await chain.factsOf(v.receipt, v.id, waiting + 1);
  const recoveries = facts.recoveries?.filter((hash) => !trust.recoveries.includes(hash));
  return { ...checked, facts: { ...facts, recoveries, ownGenesis: v.genesis !== chain.genesis } };
}

/**
 * Returns a file in memory that gives the same verdict as the checked one of a single record, or else null.
 * @param {Checked} checked
 */
export function copyOfChecked({ raw, batch, carried }) {
  if (!raw || batch) return null;
  return new Blob(carried ? ["<html>", encodePart("RECEIPT", raw), encodePart("TLOG PROOF", carried)] : [/** @type {BlobPart} */ (raw)]);
}

/** @param {Checked} checked @param {Demands} demands */
export function concludeChecked({ v, batch, facts, damagedProof, foreign }, demands) {
  const report = new Report(demands, facts, batch instanceof Damage ? null : batch);
  if (damagedProof) report.add(NOT_VALID, "damaged", { part: "proof", why: damagedProof });
  else if (foreign) report.add(NOT_PROVED, "cannot_check", foreign);
  else if (batch instanceof Damage) report.addOfItems(NOT_VALID, "damaged", batch);
  else if (v) judgeReceipt(report, v);
  else report.add(NOT_PROVED, "no_receipt_yet");
  if (report.items) judgeItems(report, report.items);
  return conclusionOf(report);
}

/**
 * Returns the chain of a saved checker.
 * @param {import("./finality.js").Genesis} genesis
 * @param {number} from the height of the first hash @param {string[]} hashes of final blocks in a row
 * @param {string} at when its maker knew them @returns {Chain}
 */
export function savedChain(genesis, from, hashes, at) {
  const place = `the chain ${genesis.name}, as the maker of this page knew it on ${at}`;
  const known = (/** @type {{height: number}} */ { height }) => ({ hash: hashes[height - from] ?? "", final: true });
  return { genesis, factsOf: async (r) => ({ blocks: { place, header: known(r.header), tip: known(r.tip), saved: true } }) };
}
