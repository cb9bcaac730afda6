// The name of the sender's organisation in a receipt (protocol §12.12).

import { keyOf, REGISTER } from "./address.js";
import { fromHex, utf8 } from "./bytes.js";
import { canonical } from "./canonical.js";
import { verifySignature } from "./ed25519.js";
import { checkProof } from "./merkle.js";
import { orderOf, requestBytes } from "./orders.js";

/**
 * @typedef {import("./receipt.js").Receipt} Receipt
 * @typedef {import("./finality.js").Genesis} Genesis
 * @typedef {{header: import("./protocol.js").Header, history_proof: string[],
 *   transaction: import("./protocol.js").Transaction, tx_index: number, tx_proof: string[]}} WriterProof
 */

/**
 * Returns the sender's request, which the order in a receipt must carry.
 * @param {Receipt} r @param {WriterProof} writer
 */
function requestIn(r, writer) {
  const { add, administrator, organisation, signature } = orderOf(writer.transaction) ?? {};
  if (!organisation || !signature || (add ?? administrator) !== r.transaction.from) {
    throw new Error(`writer.transaction is not a governance transaction that admits ${r.transaction.from}`);
  }
  return { organisation, signature };
}

/**
 * Throws unless the order that admits the sender is in the chain before the receipt's transaction. The caller checks
 * the hash and the seal of the order's header.
 * @param {Receipt} r @param {WriterProof} writer
 */
export async function checkAdmission(r, writer) {
  const { header, history_proof: history, transaction, tx_index: index, tx_proof: path } = writer;
  const hash = (/** @type {string} */ hex) => fromHex(hex, 32);
  if (r.transaction.to === REGISTER) throw new Error("the receipt of a governance transaction has no field writer");
  requestIn(r, writer);
  if (index >= header.tx_count) throw new Error(`want a writer.tx_index below ${header.tx_count}, got ${index}`);
  await checkProof(utf8(canonical(transaction)), index, header.tx_count, path.map(hash), hash(header.tx_root));
  if (header.height < r.header.height) {
    await checkProof(hash(header.hash), header.height, r.header.height, history.map(hash), hash(r.header.history_root));
  } else if (canonical(header) !== canonical(r.header) || index >= r.tx_index || history.length > 0) {
    throw new Error("the governance transaction does not come before the record");
  }
  return `the admission is transaction ${index + 1} of ${header.tx_count} in block ${header.height}`;
}

/**
 * Returns the name that a consistent receipt shows on a chain, or "". It throws if the name is forged.
 * @param {Receipt} r @param {Genesis} genesis
 */
export function organisationIn(r, genesis) {
  const { writer, transaction: { from, to } } = r;
  if (!writer) {
    return to !== REGISTER && Object.entries(genesis.organisations ?? {}).find(([, key]) => key === from)?.[0] || "";
  }
  if (!genesis.organisations) {
    throw new Error(`chain ${genesis.name} has no organisations, so anybody can record the text of a governance transaction there`);
  }
  if (genesis.byTurns !== (writer.header.signature !== undefined)) {
    throw new Error(`block ${writer.header.height} of the governance transaction is of another chain`);
  }
  const { organisation, signature } = requestIn(r, writer);
  if (!verifySignature(keyOf(from), requestBytes(genesis.hash, organisation), fromHex(signature, 64))) {
    throw new Error(`${from} has not asked to write for ${organisation} on chain ${genesis.name}`);
  }
  return organisation;
}

/**
 * Reports whether another receipt of the transaction would name an organisation, although this one does not.
 * @param {import("./receipt.js").Verdict} v
 */
export function lacksName({ organisation, genesis, receipt }) {
  return organisation === "" && Boolean(genesis?.organisations) && receipt?.transaction.to !== REGISTER;
}
