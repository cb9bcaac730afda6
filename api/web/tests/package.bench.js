// Shows how the cost of the package grows with hostile input: node api/web/tests/package.bench.js
//
// Each case runs in a process of its own, once with some input and once with ten times as much.

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

import { verify } from "lp2pnode";

const batches = JSON.parse(readFileSync(new URL("../../../chain/record/testdata/batches.json", import.meta.url), "utf8"));
const log = batches.vectors.find((/** @type {any} */ v) => v.name === "log: alone").receipt;

/** @type {(pattern: string, megabytes: number) => Buffer} */
const packed = (pattern, megabytes) => Buffer.concat(Array(megabytes).fill(gzipSync(Buffer.alloc(1e6, pattern))));

/** @type {Record<string, (scale: number) => {receipt: string, file?: Buffer}>} */
const SHAPES = {
  "50 MB of short lines in gzip": (scale) => ({ receipt: log, file: packed("y\n", 50 * scale) }),
  "one line of 50 MB in gzip": (scale) => ({ receipt: log, file: packed("y", 50 * scale) }),
  "600 kB of spaces and an unclosed string": (scale) => ({ receipt: " ".repeat(2e5 * scale) + '{"' + '\\"'.repeat(2e5 * scale) }),
  "600 kB of brackets": (scale) => ({ receipt: "[".repeat(6e5 * scale) }),
};

const [shape, scale] = process.argv.slice(2);
if (shape) {
  const { receipt, ...options } = SHAPES[shape](Number(scale));
  const began = process.cpuUsage();
  const { verdict } = await verify(Buffer.from(receipt), { genesis: Buffer.from(JSON.stringify(batches.genesis)), ...options }).catch((error) => error);
  if (verdict?.result !== "NOT VALID") throw new Error(`${shape}: want NOT VALID, got ${verdict?.result}`);
  const { user, system } = process.cpuUsage(began);
  console.log(JSON.stringify({ ms: Math.round((user + system) / 1000), mb: process.resourceUsage().maxRSS >> 10 }));
} else {
  for (const name of Object.keys(SHAPES)) {
    const [small, large] = ["1", "10"].map((times) => JSON.parse(String(execFileSync(process.execPath, [fileURLToPath(import.meta.url), name, times]))));
    console.log(`${name}: ${small.ms} ms and ${small.mb} MB; ten times as much takes ${(large.ms / small.ms).toFixed(1)} times as long, and ${large.mb} MB`);
  }
}
