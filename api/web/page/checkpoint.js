// A tlog-proof and its checkpoint (protocol §9.6), as package checkpoint reads them. Only Ed25519 is checked.

import { sameBytes, toBigInt, toHex, utf8 } from "./bytes.js";
import { quoted } from "./content.js";
import { verifySignatureFast } from "./ed25519.js";
import { nodeHash, rootOfProof } from "./merkle.js";
import { isKeyName, LOG_KEY, MLDSA_KEY, paddedBase64, plainLines } from "./policy.js";

/**
 * @typedef {{height: number, block: Uint8Array | null, path: Uint8Array[], note: string[]}} TlogProof block is from the
 *   line "extra", and note has the lines of the checkpoint
 * @typedef {{origin: string, size: number, root: Uint8Array, cosigned: Map<string, number>, unchecked: string[]}}
 *   Checkpoint cosigned has Unix ms by the names of the policy, and unchecked those with a cosignature in ML-DSA
 */

const MAX_NOTE_SIGNATURES = 100;
const LAST_COSIGNED_SECOND = 253_402_300_799n; // of the year 9999

/**
 * Reads a tlog-proof. It checks only the form.
 * @param {Blob} file @returns {Promise<TlogProof>}
 */
export async function readTlogProof(file) {
  const [header, ...lines] = await plainLines(file, true);
  const extra = lines[0]?.startsWith("extra ") ? paddedBase64(lines.splice(0, 1)[0].slice("extra ".length)) : null;
  const index = /^index (\d+)$/.exec(lines.shift() ?? "");
  const blank = lines.indexOf("");
  const path = lines.slice(0, Math.max(blank, 0)).map(paddedBase64);
  if (header !== "c2sp.org/tlog-proof@v1" || !index || extra?.length === 0 || path.some((hash) => hash.length !== 32)) {
    throw new Error("it is no tlog-proof");
  }
  if (blank < 0) throw new Error("it is cut off before its checkpoint");
  return { height: Number(index[1]), block: extra?.length === 32 ? extra : null, path, note: lines.slice(blank + 1) };
}

/**
 * Returns the first signature of each key, by its name and id.
 * @param {string[]} lines
 */
function signaturesOf(lines) {
  /** @type {Map<string, Uint8Array>} */
  const signatures = new Map();
  for (const line of lines) {
    const [dash, name, encoded = "", ...more] = line.split(" ");
    const bytes = paddedBase64(encoded);
    if (dash !== "—" || more.length > 0 || bytes.length < 5 || !isKeyName(name)) throw new Error("a line is no signature");
    const key = `${name}+${toHex(bytes.subarray(0, 4))}`;
    if (!signatures.has(key)) signatures.set(key, bytes.subarray(4));
  }
  return signatures;
}

/**
 * Throws if a signature is wrong. Returns the time of a cosignature in Unix seconds, and 0 for that of a log.
 * @param {import("./policy.js").NoteKey} key @param {Uint8Array} signature @param {string} text
 */
async function checkNoteSignature({ name, type, bytes }, signature, text) {
  const timeBytes = type === LOG_KEY ? 0 : 8;
  if (signature.length === timeBytes + 64) {
    const time = timeBytes > 0 ? toBigInt(signature.subarray(0, timeBytes)) : 0n;
    const message = timeBytes > 0 ? `cosignature/v1\ntime ${time}\n${text}` : text;
    if (await verifySignatureFast(bytes, utf8(message), signature.subarray(timeBytes))) return time;
  }
  throw new Error(`the signature of ${name} is wrong`);
}

/**
 * Reads a checkpoint, and checks all signatures by Ed25519 keys of a policy. One must be that of its log.
 * @param {string[]} note @param {import("./policy.js").Policy} policy @returns {Promise<Checkpoint>}
 */
export async function openCheckpoint(note, { logs, witnesses }) {
  const [origin, size, encodedRoot = "", blank, ...lines] = note;
  const root = paddedBase64(encodedRoot);
  if (blank !== "" || lines.length === 0 || lines.length > MAX_NOTE_SIGNATURES || note.some((line) => /[\0-\x1f]/.test(line))
    || root.length !== 32 || btoa(atob(encodedRoot)) !== encodedRoot || !/^\d+$/.test(size)
    || !Number.isSafeInteger(Number(size)) || String(Number(size)) !== size) {
    throw new Error(`it is no checkpoint: want origin, size and root, an empty line, and at most ${MAX_NOTE_SIGNATURES} signatures`);
  }
  const [text, signatures] = [`${origin}\n${size}\n${encodedRoot}\n`, signaturesOf(lines)];
  const signatureBy = (/** @type {import("./policy.js").NoteKey} */ key) => signatures.get(`${key.name}+${key.id}`);
  if (!logs.some((key) => key.name === origin && signatureBy(key))) {
    throw new Error(`the policy does not have the key of its log ${quoted(origin, 100)}`);
  }
  /** @type {Checkpoint} */
  const c = { origin, size: Number(size), root, cosigned: new Map(), unchecked: [] };
  for (const { name, key } of [...logs.map((key) => ({ name: "", key })), ...witnesses]) {
    const signature = signatureBy(key);
    if (signature && key.type === MLDSA_KEY) {
      c.unchecked.push(name);
    } else if (signature) {
      const time = await checkNoteSignature(key, signature, text);
      if (time > 0n && time <= LAST_COSIGNED_SECOND) c.cosigned.set(name, 1000 * Number(time));
    }
  }
  return c;
}

/**
 * Returns the root of the blocks below a block, if the path leads from it to the checkpoint, or else null. The siblings
 * on the left of the path cover exactly those blocks.
 * @param {Uint8Array} block its hash @param {TlogProof} proof @param {Checkpoint} c
 */
export async function historyBelow(block, { height, path }, c) {
  const found = await rootOfProof(block, height, c.size, path).catch(() => null);
  if (!found || !sameBytes(found.root, c.root)) return null;
  let [root, ...left] = path.filter((_, i) => found.steps[i].side === "left");
  for (const sibling of left) root = await nodeHash(sibling, root);
  return root ? toHex(root) : "";
}
