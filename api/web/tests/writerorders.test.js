// The orders that admit and revoke writers, without a document.

import assert from "node:assert/strict";
import { test } from "node:test";

import { addressOf, REGISTER } from "../page/address.js";
import { concat, toHex } from "../page/bytes.js";
import { publicKeyOf } from "../page/ed25519.js";
import { containsKey, exportKey, signBytes } from "../page/keys.js";
import { requestBytes } from "../page/orders.js";
import { readOrder, signOrder, whyNeedless } from "../page/writerorders.js";

const GENESIS = "ab".repeat(32);

function keyOfSeed(byte) {
  const seed = new Uint8Array(32).fill(byte);
  return { seed, public: publicKeyOf(seed), address: addressOf(publicKeyOf(seed)) };
}

async function lineOf(key, name = "north", genesis = GENESIS) {
  return `${name}:${key.address}:${toHex(await signBytes(key, requestBytes(genesis, name)))}`;
}

const admin = keyOfSeed(1);
const anna = keyOfSeed(2);
const line = await lineOf(anna);
const ADD = { add: anna.address, organisation: "north", signature: line.slice(-128) };
const REVOKE = { revoke: anna.address };

test("a request admits its key however it has travelled, and only a bare address revokes", async () => {
  const wrapped = line.replace(/.{60}/g, "$&\r\n> ");
  for (const text of [line, `“${line}”`, `> ${wrapped}`, `Dear Ben,\n\n${line}\n\nAnna`, `${line}\n> ${wrapped}`]) {
    assert.deepEqual(await readOrder(text, "north", GENESIS), ADD);
  }
  assert.deepEqual(await readOrder(`\u200b ${anna.address}\n`, "north", GENESIS), REVOKE);
});

test("any other text is refused in a sentence that does not repeat it", async () => {
  for (const [text, refusal] of [
    [`north:${anna.address}`, /whole line/],
    [`Please admit ${anna.address}`, /whole line/],
    [exportKey(admin), /whole line/],
    [line.slice(0, -1), /whole line/],
    [line.slice(0, -1) + (line.endsWith("0") ? "1" : "0"), /damaged/],
    [line.replace("12D3", "0000"), /damaged/],
    [await lineOf(anna, "north", "cd".repeat(32)), /another ledger/],
    [await lineOf(anna, "south"), /is for south/],
    [`${line}\n${await lineOf(admin)}`, /several requests/],
    ["a: ".repeat(33_000), /whole line/],
    [line + " ".repeat(100_000), /too long/],
  ]) {
    await assert.rejects(readOrder(text, "north", GENESIS), (error) => refusal.test(error.message) && error.message.length < 120);
  }
});

test("no damage to a request turns it into another order", async () => {
  for (let at = 0; at < line.length; at += 3) {
    for (const text of [line.slice(0, at), line.slice(at + 1), line.slice(0, at) + line.slice(at + 1)]) {
      await assert.rejects(readOrder(text, "north", GENESIS), /\.$/, text);
    }
  }
});

test("each state of a key gives an order, a note or a refusal", () => {
  const outcome = (order, writer, more = {}) => {
    const situation = { writer: writer && { organisation: "north", added: 3, ...writer }, waiting: [], finalHeight: 5, ...more };
    try {
      return whyNeedless(order, "north", situation) || "send";
    } catch (error) {
      return "refused: " + error.message;
    }
  };
  for (const [writer, more, toAdd, toRevoke] of [
    [undefined, {}, /^send/, /^refused.*not admitted/],
    [undefined, { waiting: [ADD] }, /^A governance transaction to admit/, /^A governance transaction to admit/],
    [undefined, { waiting: [{ revoke: admin.address }] }, /^send/, /^refused/],
    [{ state: "proposed" }, {}, /^send/, /^refused.*not admitted/],
    [{ state: "proposed" }, { isCandidate: true }, /^refused.*voting/, /^refused/],
    [{ state: "writer" }, {}, /^This key is already admitted\./, /^send/],
    [{ state: "writer", added: 6 }, {}, /^This key is already admitted, but/, /^send/],
    [{ state: "writer", organisation: "south" }, {}, /^refused.*south/, /^refused.*south/],
    [{ state: "administrator" }, {}, /^refused.*vote/, /^refused.*vote/],
    [{ state: "retired", revoked: 4 }, {}, /^refused.*only once/, /^This key is already revoked\./],
    [{ state: "stolen", revoked: 4, stolen_since: 2 }, {}, /^refused.*only once/, /^This key.*stolen since block 2/],
  ]) {
    assert.match(outcome(ADD, writer, more), toAdd);
    assert.match(outcome(REVOKE, writer, more), toRevoke);
  }
});

test("a revocation never follows a report of theft, whenever that is sent, included and reverted", async (t) => {
  const report = { from: admin.address, to: REGISTER, nonce: 7, data: `{"revoke":"${anna.address}","stolen_since":2}` };
  const revoke = async (sentAt, includedAt, revertedAt, listed = [{ transaction: report }]) => {
    let requests = 0;
    t.mock.method(globalThis, "fetch", async (url) => {
      const isSent = requests >= sentAt;
      const isIncluded = includedAt <= requests && requests < revertedAt;
      requests++;
      const isPending = isSent && !isIncluded;
      const state = isIncluded ? { state: "stolen", stolen_since: 2 } : { state: "writer" };
      const body = {
        "./v1/status": { final: { height: 5 } },
        "./v1/organisations": { organisations: [{ name: "north", administrator: admin.address }], proposals: [] },
        "./v1/pool?limit=1000": { transactions: isPending ? listed : [] },
        ["./v1/accounts/" + anna.address]: { writer: { organisation: "north", added: 1, ...state } },
        ["./v1/accounts/" + admin.address]: {
          address: admin.address, nonce: 7 + Number(isIncluded), next_nonce: 7 + Number(isSent), pending: Number(isPending),
        },
      }[url];
      return new Response(JSON.stringify(body), { headers: { "Content-Type": "application/json" } });
    });
    return signOrder(REVOKE, "north", admin, GENESIS);
  };
  for (let sentAt = 0; sentAt < 7; sentAt++) {
    for (let includedAt = sentAt; includedAt < 8; includedAt++) {
      for (const revertedAt of [includedAt + 1, includedAt + 2, includedAt + 3, Infinity]) {
        const { signed } = await revoke(sentAt, includedAt, revertedAt);
        // With the nonce of the report, at most one of the two takes effect.
        if (signed) assert.equal(JSON.parse(signed).nonce, report.nonce, `at requests ${sentAt}, ${includedAt} and ${revertedAt}`);
      }
    }
  }
  assert.ok((await revoke(Infinity, Infinity, Infinity)).signed);
  await assert.rejects(revoke(0, Infinity, Infinity, []), /still waiting/, "the report is beyond the part of the mempool that the node lists");
});

test("an exported key is recognised in a name, whatever its seed", () => {
  for (const first of [0, 0x7f, 0xff]) {
    const key = exportKey({ seed: concat(Uint8Array.of(first), admin.seed.slice(1)), public: admin.public });
    assert.ok(containsKey(`Anna ${key}`));
  }
  assert.ok(!containsKey(`Anna, ${anna.address}`));
  assert.ok(!containsKey("abCAESQ" + "cd".repeat(100)), "a longer text in base64 is no key");
});
