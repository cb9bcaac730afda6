// Record a text with an lp2pnode node, then follow the chain until a block has the record.
// It sends the token in LP2P_TOKEN.
//
//     node record.mjs http://127.0.0.1:9471 "20.5 °C"

import { createPrivateKey, createPublicKey, randomBytes, sign } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";

const [url, text] = process.argv.slice(2);
if (text === undefined) throw new Error("usage: node record.mjs URL TEXT");
const keyFile = "record.key";

async function request(path, body) {
  const headers = new Headers({ "Content-Type": "application/json" });
  if (process.env.LP2P_TOKEN) headers.set("Authorization", "Bearer " + process.env.LP2P_TOKEN);
  const response = await fetch(url + path, { method: body ? "POST" : "GET", headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error((await response.json()).detail);
  return response;
}

const get = async (path) => (await request(path)).json();

function loadKey() {
  if (!existsSync(keyFile)) writeFileSync(keyFile, randomBytes(32).toString("hex"), { mode: 0o600 }); // anybody who has this file can sign as you
  const seed = Buffer.from(readFileSync(keyFile, "utf8"), "hex");
  return createPrivateKey({ key: Buffer.concat([Buffer.from("302e020100300506032b657004220420", "hex"), seed]), format: "der", type: "pkcs8" });
}

function addressOf(key) {
  const publicKey = Buffer.from(createPublicKey(key).export({ format: "jwk" }).x, "base64url");
  let number = BigInt("0x002408011220" + publicKey.toString("hex"));
  let address = "";
  for (; number > 0n; number /= 58n) address = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"[Number(number % 58n)] + address;
  return "1" + address; // for the leading zero byte
}

/** Yields the events after a position. To continue later without a gap, keep the last id. */
async function* events(position) {
  const stream = (await request(`/v1/events?from=${position}`)).body.pipeThrough(new TextDecoderStream());
  let rest = "";
  for await (const part of stream) {
    const messages = (rest + part).split("\n\n");
    rest = messages.pop();
    for (const message of messages) {
      yield Object.fromEntries(message.split("\n").map((line) => [line.split(": ", 1)[0], line.slice(line.indexOf(": ") + 2)]));
    }
  }
}

const key = loadKey();
const status = await get("/v1/status");
const from = addressOf(key);
const nonce = (await get("/v1/accounts/" + from)).next_nonce;
// Sign the canonical JSON: fields in this order, no spaces, UTF-8. You can send any JSON.
const signed = JSON.stringify({ amount: 0, chain: status.genesis, data: text, fee: 0, from, nonce, to: "" });
const signature = sign(null, Buffer.from(signed), key).toString("hex");
const sent = await request("/v1/transactions", { amount: 0, data: text, fee: 0, from, nonce, to: "", signature });
console.log("sent as", (await sent.json()).id);

for await (const { event, data } of events(`${status.height}:${status.tip}`)) {
  if (event === "revert") console.log("block", JSON.parse(data).height, "left the chain");
  if (event !== "block") continue;
  const block = JSON.parse(data);
  if (block.transactions.some((t) => t.signature === signature)) {
    console.log("block", block.height, "has the record");
    break;
  }
  console.log("block", block.height);
}
