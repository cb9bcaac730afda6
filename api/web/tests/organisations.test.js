// Names, orders and admission on a chain with organisations.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { addressOf, REGISTER } from "../page/address.js";
import { admissionOf } from "../page/admission.js";
import { utf8 } from "../page/bytes.js";
import { parseGenesis } from "../page/finality.js";
import { readName } from "../page/orders.js";
import { txSummary } from "../page/senders.js";
import { traits } from "../page/traits.js";

const [{ genesis, blocks }] = JSON.parse(readFileSync(new URL("../../../chain/record/testdata/names.json", import.meta.url)));

test("the register has the address of the protocol", () => {
  assert.equal(REGISTER, addressOf(createHash("sha256").update("lp2p register").digest()));
});

test("a name may have capitals and white space around it, and is no address", () => {
  assert.equal(readName("\u200b North.EU\n"), "north.eu");
  for (const text of ["", "no rth", "-north", "\u212Aey", "n".repeat(49), "12D3KooWCyQ", REGISTER]) assert.equal(readName(text), "");
});

test("a genesis file with wrong organisations is refused", async () => {
  const parse = (change) => parseGenesis(utf8(JSON.stringify({ ...genesis, ...change })));
  const { north } = (await parse({})).organisations;
  for (const organisations of [{}, [north], "north", { North: north }, { north: "x" }, { north, south: north }, { north: REGISTER }]) {
    await assert.rejects(parse({ organisations }), /organisation|address/, JSON.stringify(organisations));
  }
  await assert.rejects(parse({ validators: undefined }), /need validators/);
});

test("a key that cannot write learns why, and whom it can ask", () => {
  const all = [{ name: "gone" }, { name: "north", administrator: "a" }, { name: "south", administrator: "b" }];
  for (const [organisation, state, refusal, ask] of [
    [undefined, "", /not admitted yet/, ["north", "south"]],
    ["north", "writer", /^$/, []],
    ["north", "administrator", /^$/, []],
    ["north", "proposed", /more governance votes/, ["north"]],
    ["east", "proposed", /more governance votes/, []],
    ["north", "retired", /revoked key of north.*new key/, []],
    ["north", "stolen", /stolen since block 7/, []],
    ["gone", "writer", /have removed gone/, []],
  ]) {
    const got = admissionOf(organisation && { organisation, state, stolen_since: 7 }, all);
    assert.match(got.refusal, refusal);
    assert.deepEqual(got.ask, ask);
  }
});

test("only an order on a chain with organisations is described as one", () => {
  const [first, , third] = blocks.map((raw) => JSON.parse(raw).transactions);
  assert.match(txSummary(first[0]), /^{"add"/);
  traits.organisations = true;
  assert.match(txSummary(first[0]), /^Adds the key …\w+ to north$/);
  assert.match(txSummary(first[4]), /^Votes for …\w+ as administration key of east$/);
  assert.match(txSummary(third[0]), /as stolen since block 2$/);
  assert.match(txSummary(third[1]), /^Revokes the key \S+$/);
  assert.equal(txSummary({ to: REGISTER, data: '{"remove":"east"}' }), "Votes to remove east");
  assert.match(txSummary({ ...first[0], to: "" }), /^{"add"/);
  traits.organisations = false;
});
