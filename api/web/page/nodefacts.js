// What the page's node knows about a receipt.

import { get, getBytes } from "./api.js";
import { parseGenesis, parsePredecessors } from "./finality.js";
import { batchOf } from "./format.js";
import { settledHeight } from "./lookup.js";
import { laterBatches, lineageOf } from "./nodelineage.js";

/** @type {import("./check.js").Chain["factsOf"]} */
async function askNode(r, id, laterNeeded) {
  /** @type {import("./api.js").Status} */
  const status = await get("/v1/status"); // before the blocks, which cannot change once they are final
  const lastFinal = settledHeight(status);
  // A question that fails must not hide another answer, which may contradict the receipt.
  const known = (/** @type {{height: number}} */ { height }) => get(`/v1/headers?from=${height}&limit=1`).then(
    ([header]) => ({ hash: header?.hash ?? "", final: height <= lastFinal, failure: "" }),
    (/** @type {Error} */ error) => ({ hash: "", final: false, failure: error.message }));
  /** @type {Promise<Pick<import("./api.js").RecordPage, "records" | "behind"> & {failure?: string}>} */
  const page = get("/v1/records?id=" + id).catch((/** @type {Error} */ error) => ({ records: [], behind: error.message, failure: error.message }));
  const [header, tip, { records: [record], behind, failure }, later] = await Promise.all([
    known(r.header), known(r.tip), page,
    batchOf(r.transaction.data)?.lines ? laterBatches(r.transaction, laterNeeded) : undefined,
  ]);
  const moved = !record && !status.cut_off && tip.hash !== "" && tip.hash !== r.tip.hash;
  const pending = moved && await get("/v1/transactions/" + id).then(({ state }) => state === "pending", () => false);
  const blocks = {
    place: "this node’s best chain", header, tip, cutOff: status.cut_off, pending,
    behind: status.cut_off_code === "remembered_unreachable" ? undefined : behind, // that only leads to a warning
    included: status.cut_off ? undefined : record?.height, // its own branch is likely to be reverted
  };
  const unanswered = tip.failure || failure;
  if (unanswered) return { blocks, unanswered, later, recoveries: status.recoveries };
  // A node that is behind may lack a later record, but those that it has exist.
  const vouches = record?.block === r.header.hash && !(behind && record.standing.status === "current");
  if (behind && later && later.batches.length < laterNeeded) later.failure ??= "the node may be out of date";
  return {
    blocks, standing: vouches ? record.standing : undefined, later, ended: status.ended?.timestamp, recoveries: status.recoveries,
    lineage: record?.block === r.header.hash ? await lineageOf(record, r.transaction.data, behind) : undefined,
  };
}

/** @returns {Promise<import("./check.js").Chain>} */
export async function nodeChain() {
  const [genesis, earlier] = await Promise.all([getBytes("/v1/genesis"), get("/v1/predecessors")]);
  return {
    genesis: await parseGenesis(genesis), predecessors: await parsePredecessors(earlier),
    factsOf: (r, id, laterNeeded) => askNode(r, id, laterNeeded).catch((/** @type {Error} */ error) => ({ unanswered: error.message })),
  };
}
