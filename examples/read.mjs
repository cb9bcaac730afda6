// Print the final records of an lp2pnode node, one JSON object a line. It sends the token in LP2P_TOKEN.
//
//     node read.mjs http://127.0.0.1:9471 [--after POSITION] [--follow]

import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";

/** @typedef {{height: number, index: number, block: string, settled: boolean, text?: string, position: string}} FinalRecord */

/** @param {string} message @returns {never} */
function exit(message) {
  console.error(message);
  process.exit(1);
}

const { values: args, positionals: [url] } = parseArgs({
  options: { after: { type: "string" }, follow: { type: "boolean" } }, allowPositionals: true,
});
if (!url) exit("usage: node read.mjs URL [--after POSITION] [--follow]");
let last = args.after ?? "";
if (!/^(\d+:\d+:[0-9a-f]{64})?$/.test(last)) exit(`--after: want a position HEIGHT:INDEX:HASH, got "${last}"`);

/**
 * Returns the answer of the node. It throws if it is worth asking again, and exits if it is not.
 * @param {string} path @returns {Promise<any>}
 */
async function get(path) {
  const headers = new Headers();
  if (process.env.LP2P_TOKEN) headers.set("Authorization", "Bearer " + process.env.LP2P_TOKEN);
  const response = await fetch(url + path, { headers, signal: AbortSignal.timeout(60_000) });
  if (response.ok) return response.json();
  const problem = (await response.text()).trim();
  if (response.status === 429 || response.status >= 500) throw new Error(problem);
  exit(problem);
}

/**
 * Makes sure that the node's chain has the block of a position, which a recovery may have discarded.
 * @param {string} position @param {boolean} behind
 */
async function checkPosition(position, behind) {
  const [height, , block] = position.split(":");
  const [header] = await get(`/v1/headers?from=${height}&limit=1`);
  if (header?.hash === block) return;
  if (behind || !header) throw new Error(`the node does not have block ${height} yet`);
  exit(`the chain no longer has the block of ${position}: discard its records, and pass an earlier position`);
}

/** @type {(position: string) => AsyncGenerator<FinalRecord>} */
async function* finalRecords(position) {
  let after = position.split(":", 2).join(":");
  while (after !== undefined) {
    const page = await get(`/v1/records?whole_texts=true&limit=100&after=${after}`);
    if (position) await checkPosition(position, "behind" in page);
    for (const record of page.records) {
      if (!record.settled) return;
      position = `${record.height}:${record.index}:${record.block}`;
      yield { ...record, position };
    }
    after = page.next;
  }
}

/** Waits until the reader of the output has taken a line. @param {string} line */
const print = (line) => new Promise((resolve) => process.stdout.write(line + "\n", resolve));
process.stdout.on("error", () => process.exit(1));

for (;;) {
  try {
    for await (const record of finalRecords(last)) {
      await print(JSON.stringify(record)); // a real program stores the record and its position together
      last = record.position;
    }
  } catch (error) {
    console.error(`cannot read from ${url}: ${error}`);
    if (!args.follow) process.exitCode = 1;
  }
  if (!args.follow) break;
  await sleep(1000);
}
