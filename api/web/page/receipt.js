// The verification of receipts (protocol §9), step by step.

import { fromHex, shorten, toHex, utf8 } from "./bytes.js";
import { canonical, parseOrdinary } from "./canonical.js";
import { checkProof } from "./merkle.js";
import { checkFinality, recoveriesOf, wantProof } from "./finality.js";
import { utc } from "./format.js";
import {
  hasSeal, checkFields, checkHeaderForm, checkTransactionForm, hashOf, signatureIsValid, targetOf, transactionID,
  wantInteger,
} from "./protocol.js";
import { checkAdmission, organisationIn } from "./receiptname.js";

/**
 * @typedef {import("./protocol.js").Header} Header
 * @typedef {import("./protocol.js").Transaction} Transaction
 * @typedef {import("./finality.js").Genesis} Genesis
 * @typedef {{finality?: import("./finality.js").Proof, header: Header, history_proof: string[], history_size: number,
 *   tip: Header, transaction: Transaction, tx_count: number, tx_index: number, tx_proof: string[],
 *   writer?: import("./receiptname.js").WriterProof}} Receipt
 * @typedef {"valid" | "invalid" | "skipped"} Outcome
 * @typedef {{name: string, title: string, about: string, outcome: Outcome, detail: string}} Step
 * @typedef {{steps: Step[], fault: string, consistent: boolean, unaccepted: string[], final: boolean, signed: boolean,
 *   receipt: Receipt | null, genesis: Genesis | null, id: string, organisation: string,
 *   predecessor?: boolean, testimony?: import("./witness.js").Testimony}} Verdict fault is the code of the step that fails, or "" if the receipt
 *   is consistent. unaccepted has SHA-256 of the recoveries that the user has to trust first. organisation is proved only
 *   if the receipt is. testimony is set if the user has given a policy. predecessor says that genesis is that of
 *   an earlier ledger.
 */

export const MAX_RECEIPT_BYTES = 2 * (8388608 + 65536); // people may have added white space

/** @param {any} v */
function wantHashes(v) {
  if (!Array.isArray(v)) throw new Error(`want an array of hashes, got ${shorten(v)}`);
  v.forEach((h) => fromHex(h, 32));
}

const RECEIPT_FIELDS = {
  finality: wantProof, // only on chains with validators
  header: (/** @type {any} */ v) => checkHeaderForm(v),
  history_proof: wantHashes,
  history_size: wantInteger,
  tip: (/** @type {any} */ v) => checkHeaderForm(v, "tip"),
  transaction: (/** @type {any} */ v) => checkTransactionForm(v),
  tx_count: wantInteger,
  tx_index: wantInteger,
  tx_proof: wantHashes,
  writer: (/** @type {any} */ v) => checkFields(v, { // only on chains with organisations
    header: checkHeaderForm, history_proof: wantHashes, transaction: checkTransactionForm, tx_index: wantInteger,
    tx_proof: wantHashes,
  }, "writer"),
};

/**
 * The steps of the proof, in order. Each returns a description of what it verified, or throws why it
 * fails.
 * @type {{name: string, title: string, about: string, check: (r: Receipt) => Promise<string>}[]}
 */
const STEPS = [
  {
    name: "header hash", title: "The hash of the block is right",
    about: "The hash is computed from the header. If one letter of the header changes, the hash changes.",
    check: (r) => checkHash(r.header),
  },
  {
    name: "tip hash", title: "The hash of the tip is right",
    about: "The tip is a later block of the same chain. You compare its hash at the end.",
    check: (r) => checkHash(r.tip),
  },
  {
    name: "header work", title: "The block has enough work, or a signature",
    about: "As a number, the hash must be below a target. Finding such a hash takes many attempts. "
      + "Where validators take turns, the producer of the block signs it instead.",
    check: (r) => checkSeal(r.header),
  },
  {
    name: "tip work", title: "The tip has enough work, or a signature", about: "The same check for the tip.",
    check: (r) => checkSeal(r.tip),
  },
  {
    name: "places", title: "The positions match",
    about: "The transaction has a position in the block, and the block is below the tip.",
    check: checkPositions,
  },
  {
    name: "transaction path", title: "The transaction is in the block",
    about: "The hash of the transaction, combined with the hashes of its neighbours, "
      + "must give tx_root in the block’s header.",
    check: async (r) => {
      const steps = await checkProof(utf8(canonical(r.transaction)), r.tx_index, r.tx_count, hashes(r.tx_proof),
        fromHex(r.header.tx_root, 32));
      return `${hashCount(steps.length)} from transaction ${r.tx_index + 1} of ${r.tx_count} to tx_root `
        + `${r.header.tx_root}`;
    },
  },
  {
    name: "history path", title: "The block is in the tip’s history",
    about: "The hash of the block, combined with those of other blocks, must give history_root in the tip’s header.",
    check: async (r) => {
      const steps = await checkProof(fromHex(r.header.hash, 32), r.header.height, r.history_size,
        hashes(r.history_proof), fromHex(r.tip.history_root, 32));
      return `${hashCount(steps.length)} from block ${r.header.height} of ${r.history_size} to history_root `
        + `${r.tip.history_root}`;
    },
  },
];

/** @param {string[]} texts */
function hashes(texts) {
  return texts.map((t) => fromHex(t, 32));
}

/** @param {number} n */
function hashCount(n) {
  return n === 1 ? "one hash leads" : `${n} hashes lead`;
}

/** @param {Header} h */
async function checkHash(h) {
  const got = toHex(await hashOf(h));
  if (got !== h.hash) throw new Error(`block ${h.height} has hash ${h.hash}, but hashes to ${got}`);
  return `block ${h.height} hashes to ${got}`;
}

/** @param {Header} h */
async function checkSeal(h) {
  if (h.signature !== undefined) {
    if (!hasSeal(h)) throw new Error(`${h.miner} has not signed block ${h.height}`);
    return `${h.miner} has signed block ${h.height}`;
  }
  const target = targetOf(h.difficulty).toString(16).padStart(64, "0");
  if (!hasSeal(h)) throw new Error(`${h.hash} is above the target ${target} of difficulty ${h.difficulty}`);
  return `${h.hash.slice(0, 16)}… is below the target ${target.slice(0, 16)}… of difficulty ${h.difficulty}`;
}

/** @param {Receipt} r */
async function checkPositions(r) {
  if (r.history_size !== r.tip.height) {
    throw new Error(`want history_size = tip.height = ${r.tip.height}, got ${r.history_size}`);
  }
  if (r.tip.height <= r.header.height) {
    throw new Error(`want a tip above height ${r.header.height}, got ${r.tip.height}`);
  }
  if (r.tx_count !== r.header.tx_count) {
    throw new Error(`want tx_count = header.tx_count = ${r.header.tx_count}, got ${r.tx_count}`);
  }
  if (r.tx_index >= r.tx_count) throw new Error(`want a tx_index below ${r.tx_count}, got ${r.tx_index}`);
  const final = r.finality && r.finality.certificate;
  if (final && (final.block !== r.tip.hash || final.height !== r.tip.height)) {
    throw new Error(`the validators made block ${final.height} ${final.block} final, which is not the tip`);
  }
  return `transaction ${r.tx_index + 1} of ${r.tx_count} in block ${r.header.height}; `
    + `the tip is ${r.tip.height - r.header.height} blocks higher`;
}

/**
 * Checks that the validators of a chain made the tip final.
 * @param {Receipt} r @param {Genesis} genesis @param {string[]} recoveries
 */
async function checkTip(r, genesis, recoveries) {
  for (const { height, signature } of [r.header, r.tip]) {
    if (genesis.byTurns !== (signature !== undefined)) {
      throw new Error(`block ${height} is of another chain: `
        + `${genesis.byTurns ? "its producer has not signed it" : "this chain has no signatures in blocks"}`);
    }
  }
  const proof = /** @type {import("./finality.js").Proof} */ (r.finality);
  await checkFinality(proof, genesis, recoveries);
  return `the validators of chain ${genesis.name} made block ${r.tip.height} final, `
    + `with ${Object.keys(proof.certificate.signatures).length} signatures; `
    + `they changed ${proof.handovers.length} times before`;
}

/**
 * Returns SHA-256 of the recoveries that make the tip final if the user trusts them, or none.
 * @param {Receipt} r @param {Genesis} genesis
 */
async function missingRecoveries(r, genesis) {
  const all = await recoveriesOf(/** @type {import("./finality.js").Proof} */ (r.finality));
  return checkTip(r, genesis, all).then(() => all, () => []);
}

/**
 * Parses a receipt in any JSON form.
 * @param {Uint8Array} bytes
 * @returns {Receipt}
 */
export function parseReceipt(bytes) {
  if (bytes.length > MAX_RECEIPT_BYTES) throw new Error(`want at most ${MAX_RECEIPT_BYTES} bytes, got ${bytes.length}`);
  const r = parseOrdinary(bytes);
  checkFields(r, RECEIPT_FIELDS, "receipt", ["finality", "writer"]);
  return r;
}

/**
 * Adds a step to a verdict. After the first one that fails, the others are skipped.
 * @param {Verdict} v @param {string} fault the code if it fails
 * @param {string} name @param {string} title @param {string} about @param {() => Promise<string>} check
 */
async function addStep(v, fault, name, title, about, check) {
  /** @type {Step} */
  const step = { name, title, about, outcome: "skipped", detail: "skipped, because an earlier step fails" };
  v.steps.push(step);
  if (v.fault !== "") return;
  try {
    [step.outcome, step.detail] = ["valid", await check()];
  } catch (error) {
    [step.outcome, step.detail, v.fault] = ["invalid", /** @type {Error} */ (error).message, fault];
  }
}

/**
 * Adds the steps that need the genesis file.
 * @param {Verdict} v @param {Receipt} r @param {Genesis} genesis @param {string[]} recoveries
 */
async function checkOnChain(v, r, genesis, recoveries) {
  const { from } = r.transaction;
  await addStep(v, "unsigned", "signature", "The sender has signed it",
    "The signature is over the transaction and the hash of the chain’s first block. So it counts on this chain only.",
    async () => {
      v.signed = signatureIsValid(r.transaction, genesis.hash);
      if (!v.signed) throw new Error(`${from} has not signed it for chain ${genesis.name}: it is forged, or of another chain`);
      return `${from} has signed it for chain ${genesis.name}`;
    });
  if (r.writer || organisationIn(r, genesis)) {
    await addStep(v, "forged_organisation", "organisation", "The sender’s key belongs to the organisation",
      "The genesis file names the key, or the key has signed the name in the governance transaction. A key never changes its organisation.",
      async () => {
        v.organisation = organisationIn(r, genesis);
        return `${from} is a key of ${v.organisation}`;
      });
  }
  if (r.finality) {
    await addStep(v, "bad_certificate", "finality", "Validators made the tip final",
      "Validators with more than two thirds of the voting power have signed the tip. "
        + "The genesis file names the first validators.",
      () => checkTip(r, genesis, recoveries));
    v.final = v.fault === "";
    if (v.fault === "bad_certificate") v.unaccepted = await missingRecoveries(r, genesis);
    if (v.unaccepted.length > 0) v.fault = ""; // a hash can still prove it
  }
  await addStep(v, "before_genesis", "date", "The blocks are younger than the chain",
    "No node accepts a block that is dated before the chain began.",
    async () => {
      const early = [r.header, r.tip].find(({ timestamp }) => timestamp <= genesis.timestamp);
      const began = `chain ${genesis.name} began on ${utc(genesis.timestamp)}`;
      if (early) throw new Error(`block ${early.height} is dated ${utc(early.timestamp)}, and ${began}`);
      return began;
    });
}

/**
 * Verifies a receipt. The genesis file also shows whether the sender has signed the transaction. Whether tip.hash is
 * on the right chain is decided only if the chain has validators (protocol §12.8).
 * @param {Uint8Array} bytes
 * @param {Genesis | null} [genesis]
 * @param {string[]} [recoveries] SHA-256 of each recovery that the user trusts
 * @param {Genesis[]} [predecessors] earlier ledgers. If the sender has signed for one, it takes the place of genesis.
 */
export async function checkReceipt(bytes, genesis = null, recoveries = [], predecessors = []) {
  /** @type {Verdict} */
  const v = {
    steps: [], fault: "", consistent: false, unaccepted: [], final: false, signed: false, receipt: null, genesis, id: "",
    organisation: "",
  };
  await addStep(v, "damaged", "form", "The form is right",
    "A receipt has certain fields and no others. White space and the order of fields do not matter, "
      + "because the next steps hash the canonical form.",
    async () => {
      v.receipt = parseReceipt(bytes);
      return `${bytes.length} bytes of JSON with exactly the fields of a receipt`;
    });
  const r = v.receipt;
  for (const s of STEPS) await addStep(v, "damaged", s.name, s.title, s.about, () => s.check(/** @type {Receipt} */ (r)));
  if (!r) return v;
  const { writer } = r;
  if (writer) {
    await addStep(v, "damaged", "admission", "An earlier transaction admitted the sender",
      "That governance transaction names the sender’s key and its organisation. Paths of hashes lead from it to the block of the transaction.",
      async () => `${await checkHash(writer.header)}; ${await checkSeal(writer.header)}; ${await checkAdmission(r, writer)}`);
  }
  const isSignedFor = (/** @type {Genesis} */ { hash }) => hash !== genesis?.hash && signatureIsValid(r.transaction, hash);
  const earlier = v.fault === "" ? predecessors.find(isSignedFor) : undefined;
  if (earlier) {
    v.genesis = earlier;
    v.predecessor = true;
  }
  if (v.genesis) await checkOnChain(v, r, v.genesis, recoveries);
  v.consistent = v.fault === "";
  v.final &&= v.consistent;
  v.id = await transactionID(r.transaction);
  return v;
}
