// Reads proofs as the pages do, for the test that compares that with package prooffile.
//
// Each line of the standard input is {"File": base64, "Document": name}, and gets one line with the outcome, the
// parts in base64, and the name of that document's proof.

import { createInterface } from "node:readline";

import { DamagedProof, readProof } from "../page/prooffile.js";
import { proofName } from "../page/proofsave.js";

/** @param {Uint8Array} bytes */
const base64 = (bytes) => Buffer.from(bytes).toString("base64");

/** @param {Blob} file */
async function outcomeOf(file) {
  try {
    const parts = await readProof(file);
    return parts ? { Outcome: "proof", Receipt: base64(parts.receipt), TlogProof: base64(parts.tlogProof) } : { Outcome: "other" };
  } catch (error) {
    if (error instanceof DamagedProof) return { Outcome: "damaged" };
    throw error;
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const { File, Document } = JSON.parse(line);
  console.log(JSON.stringify({ ...await outcomeOf(new Blob([Buffer.from(File ?? "", "base64")])), Name: proofName(Document) }));
}
