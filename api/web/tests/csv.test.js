// The page's CSV has the bytes of the command's.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { CSV_HEADER, csvLine } from "../page/csv.js";

const want = JSON.parse(readFileSync(new URL("../../../cmd/lp2pnode/testdata/csv.json", import.meta.url), "utf8"));

test("each kind of record has the line of the command", () => {
  assert.equal(CSV_HEADER, want.header);
  for (const { record, behind, line } of want.records) assert.equal(csvLine(record, behind), line);
});

test("a user's text stays text", () => {
  const { record, line } = want.records[0];
  for (const [text, cell] of want.cells) assert.equal(csvLine({ ...record, text }, false), line.replace('"tea"', () => cell));
});
