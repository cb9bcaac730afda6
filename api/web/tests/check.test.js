// Which of the user's files count as receipts.

import assert from "node:assert/strict";
import { test } from "node:test";

import { isReceipt } from "../page/check.js";
import { encodePart } from "../page/prooffile.js";

test("a file that opens as a document is no proof, whatever it begins with", async () => {
  const typed = (type) => isReceipt(new Blob(["<!--", encodePart("RECEIPT", Uint8Array.of(1)), "%PDF"], { type }));
  for (const type of ["", "text/html", "text/plain", "application/json"]) assert.equal(await typed(type), true, type);
  for (const type of ["application/pdf", "image/svg+xml", "application/vnd.oasis.opendocument.text"]) assert.equal(await typed(type), false, type);
});
