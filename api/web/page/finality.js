// Proofs that validators made a block final (protocol §12.5), and the genesis file with which they begin.

import { keyOf, REGISTER } from "./address.js";
import { fromHex, shorten, toHex, utf8 } from "./bytes.js";
import { canonical, parseOrdinary } from "./canonical.js";
import { verifySignatureFast } from "./ed25519.js";
import { isName } from "./orders.js";
import { checkFields, hashOf, wantHash, wantInteger } from "./protocol.js";
import { sha256 } from "./sha256.js";

/**
 * @typedef {Record<string, number>} Validators address → power
 * @typedef {{name: string, hash: string, timestamp: number, byTurns: boolean, validators: Validators | null,
 *   organisations: Record<string, string> | null}} Genesis the last two are null on a chain without them
 * @typedef {{block: string, height: number, next: string, round: number, seq: number, signatures: Record<string,
 *   string>}} Certificate
 * @typedef {{block: string, height: number, seq: number, validators: Validators}} Recovery
 * @typedef {{certificate?: Certificate, validators?: Validators, recovery?: Recovery}} Handover
 * @typedef {{certificate: Certificate, handovers: Handover[]}} Proof
 */

const EMPTY_ROOT = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
export const MAX_GENESIS_BYTES = 16 << 20;
const MAX_VALIDATORS = 100;
const MAX_ORGANISATIONS = 1000;
const MAX_POWER = 2 ** 40;

/** @param {any} v @param {(value: any) => void} check */
function wantByAddress(v, check) {
  if (typeof v !== "object" || v === null || Array.isArray(v)) throw new Error(`want an object, got ${shorten(v)}`);
  for (const [address, value] of Object.entries(v)) {
    keyOf(address);
    check(value);
  }
}

/** @param {any} v */
function wantValidators(v) {
  wantByAddress(v, (power) => {
    wantInteger(power);
    if (power < 1 || power > MAX_POWER) throw new Error(`want a power from 1 to ${MAX_POWER}, got ${power}`);
  });
  const n = Object.keys(v).length;
  if (n < 1 || n > MAX_VALIDATORS) throw new Error(`want 1 to ${MAX_VALIDATORS} validators, got ${n}`);
}

/** @param {any} p the parameters of a chain with organisations (protocol §12.11) */
function wantOrganisations({ organisations: all, validators, consensus }) {
  if (!validators || consensus === "stake") throw new Error("organisations need validators, and a chain without stake");
  const keys = typeof all === "object" && all !== null && !Array.isArray(all) ? Object.values(all) : [];
  if (keys.length < 1 || keys.length > MAX_ORGANISATIONS) {
    throw new Error(`want 1 to ${MAX_ORGANISATIONS} organisations, got ${shorten(all)}`);
  }
  for (const name of Object.keys(all)) {
    if (!isName(name)) throw new Error(`want the name of an organisation, got ${shorten(name)}`);
    keyOf(all[name]);
  }
  if (new Set([...keys, REGISTER]).size <= keys.length) throw new Error("each organisation needs its own administration key");
}

/** @param {any} v */
function wantCertificate(v) {
  checkFields(v, {
    block: wantHash, height: wantInteger, next: wantHash, round: wantInteger, seq: wantInteger,
    signatures: (all) => wantByAddress(all, (s) => { fromHex(s, 64); }),
  }, "certificate");
  if (v.seq < 1) throw new Error("certificate.seq: want at least 1");
}

/** @param {any} v */
function wantHandover(v) {
  if (typeof v === "object" && v !== null && Object.hasOwn(v, "recovery")) {
    checkFields(v, {
      recovery: (r) =>
        checkFields(r, { block: wantHash, height: wantInteger, seq: wantInteger, validators: wantValidators },
          "recovery"),
    }, "handover");
  } else {
    checkFields(v, { certificate: wantCertificate, validators: wantValidators }, "handover");
  }
}

/** @param {any} v */
export function wantProof(v) {
  checkFields(v, { certificate: wantCertificate, handovers: (list) => {
    if (!Array.isArray(list)) throw new Error(`want an array, got ${shorten(list)}`);
    list.forEach(wantHandover);
  } }, "proof");
}

/**
 * Parses the genesis file of a chain, and computes the genesis hash (protocol §3).
 * @param {Uint8Array} bytes
 * @returns {Promise<Genesis>}
 */
export async function parseGenesis(bytes) {
  const p = parseOrdinary(bytes);
  if (typeof p?.chain_id !== "string" || typeof p.consensus !== "string") {
    throw new Error("it is not a genesis file");
  }
  if (Object.hasOwn(p, "validators")) wantValidators(p.validators);
  if (Object.hasOwn(p, "organisations")) wantOrganisations(p);
  const block = await hashOf({
    data: "", difficulty: p.initial_difficulty, hash: "", height: 0, history_root: EMPTY_ROOT, miner: "", nonce: 0,
    prev_hash: toHex(await sha256(utf8(canonical(p)))),
    timestamp: p.timestamp, tx_count: 0, tx_root: EMPTY_ROOT, version: 1,
  });
  return {
    name: p.chain_id, hash: toHex(block), timestamp: p.timestamp, byTurns: p.consensus !== "pow",
    validators: p.validators || null, organisations: p.organisations || null,
  };
}

/** @param {any} value */
async function hashOfJSON(value) {
  return toHex(await sha256(utf8(canonical(value))));
}

/**
 * Throws if a certificate does not make its block final.
 * @param {Certificate} c @param {string} genesis the genesis hash @param {Validators} validators
 */
async function checkCertificate(c, genesis, validators) {
  const { signatures, ...vote } = c;
  const signed = utf8(
    canonical({ ...vote, chain: genesis, step: "finalize", validators: await hashOfJSON(validators) }));
  const total = Object.values(validators).reduce((sum, power) => sum + power, 0);
  let power = 0;
  for (const [from, signature] of Object.entries(signatures)) {
    if (!Object.hasOwn(validators, from)) throw new Error(`${from} is not a validator of decision ${c.seq}`);
    if (!await verifySignatureFast(keyOf(from), signed, fromHex(signature, 64))) {
      throw new Error(`the signature of ${from} for block ${c.height} is invalid`);
    }
    power += validators[from];
  }
  if (3 * power <= 2 * total) {
    throw new Error(`want more than two thirds of the voting power ${total} for block ${c.height}, got ${power}`);
  }
}

/**
 * Returns SHA-256 of the recoveries on which a proof depends.
 * @param {Proof} proof
 */
export function recoveriesOf(proof) {
  return Promise.all(proof.handovers.flatMap(({ recovery }) => recovery ? [hashOfJSON(recovery)] : []));
}

/**
 * Throws if a proof does not show that its block is final. It accepts only recoveries whose SHA-256 is
 * trusted.
 * @param {Proof} proof @param {Genesis} genesis @param {string[]} trusted
 */
export async function checkFinality(proof, genesis, trusted) {
  if (genesis.validators === null) throw new Error(`chain ${genesis.name} has no validators`);
  let { validators } = genesis;
  let seq = 0;
  for (const { certificate, recovery, validators: after } of proof.handovers) {
    const decision = /** @type {Certificate | Recovery} */ (recovery ?? certificate);
    if (decision.seq <= seq) throw new Error(`want a decision after number ${seq}, got number ${decision.seq}`);
    if (recovery) {
      const hash = await hashOfJSON(recovery);
      if (!trusted.includes(hash)) {
        throw new Error(`the validators were replaced by a recovery that you have not accepted, with SHA-256 ${hash}`);
      }
      validators = recovery.validators;
    } else if (certificate && after) {
      await checkCertificate(certificate, genesis.hash, validators);
      const hash = await hashOfJSON(after);
      if (hash !== certificate.next || hash === await hashOfJSON(validators)) {
        throw new Error(`the validators after decision ${certificate.seq} are not those that it names`);
      }
      validators = after;
    }
    seq = decision.seq;
  }
  if (proof.certificate.seq <= seq) {
    throw new Error(`want a decision after number ${seq}, got number ${proof.certificate.seq}`);
  }
  await checkCertificate(proof.certificate, genesis.hash, validators);
}

/**
 * Reads the genesis files of earlier ledgers, which are given as values of JSON.
 * @param {unknown[]} files
 */
export function parsePredecessors(files) {
  return Promise.all(files.map((file) => parseGenesis(utf8(JSON.stringify(file)))));
}
