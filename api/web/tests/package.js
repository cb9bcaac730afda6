// Gives the verdict of the JavaScript package on files of the disk, for the test that compares it with the command.
//
// Each line of the standard input has the path of a receipt and the options of verify, with paths in the place of
// contents. It gets one line with the verdict, or with the field error if there is none.

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

import { verify } from "lp2pnode";

/** @type {(path: string) => Blob} Node.js 18 has no File. */
const open = (path) => Object.assign(new Blob([readFileSync(path)]), { name: path });

/** @param {{receipt: string, options: Record<string, any>}} question */
async function answer({ receipt, options }) {
  if (options.genesis) options.genesis = open(options.genesis);
  if (options.file) options.file = open(options.file);
  if (options.predecessors) options.predecessors = options.predecessors.map(open);
  return verify(readFileSync(receipt), options).then(
    (verdict) => verdict.result === "VALID" ? verdict : { error: `it has resolved with ${verdict.result}` },
    (error) => error.verdict && error.verdict.result !== "VALID" ? error.verdict : { error: error.message });
}

for await (const line of createInterface({ input: process.stdin })) console.log(JSON.stringify(await answer(JSON.parse(line))));
