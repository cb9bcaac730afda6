// Which documents are compared with which receipt.

import assert from "node:assert/strict";
import { test } from "node:test";

import { pair } from "../page/pairing.js";

const paper = (name, sha256, spare = true) => ({ name, sha256, spare });
const receipt = (name, sha256) => ({ name: "receipt.json", about: { name, sha256 } });
const names = (receipts, papers) => [...pair(receipts, papers).values()].map((list) => list.map((p) => p.name).sort().join());

test("a receipt gets the documents with its content or its name, in any order", () => {
  const papers = [paper("copy", "1"), paper("Ma\u0308rz", "altered"), paper("b", "2"), paper("unrelated", "3")];
  for (const list of [papers, [...papers].reverse()]) {
    assert.deepEqual(names([receipt("M\u00e4rz", "1"), receipt("b", "2")], list), ["Ma\u0308rz,copy", "b"]);
  }
});

test("one receipt without a document gets the spare ones, and several get none", () => {
  const papers = [paper("renamed", "9"), paper("just recorded", "8", false)];
  assert.deepEqual(names([receipt("a", "1")], papers), ["renamed"]);
  assert.deepEqual(names([receipt("a", "1"), receipt("b", "2")], papers), ["", ""]);
});

test("a receipt leaves alone a recorded document that came earlier", () => {
  const papers = [1, 2, 3].map((drop) => ({ ...paper("recorded " + drop, "9"), recorded: true, drop }));
  assert.deepEqual(names([{ ...receipt("a", "1"), drop: 2 }], [...papers, { ...paper("new", "8"), drop: 1 }]), ["new,recorded 2,recorded 3"]);
});

test("a receipt file finds its folder by its name", () => {
  const files = ["2026.03.receipt.jsonl", "scans.unfinished (1).jsonl", "logs.proof.html", "mail.jsonl"].map((name) => ({ name }));
  assert.deepEqual(names(files, ["mail", "logs", "scans", "2026.03"].map((name) => paper(name))), ["2026.03", "scans", "logs", "mail"]);
});
