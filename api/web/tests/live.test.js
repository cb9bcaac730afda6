// What the page knows of its node, and what it says about it.

import assert from "node:assert/strict";
import { test } from "node:test";

import { summary } from "../page/format.js";
import { nodeSummary, problems } from "../page/health.js";
import { Live } from "../page/live.js";
import "./node18.js";

test("the record of a file is shown as its name and size", () => {
  const sha256 = "ab".repeat(32);
  assert.equal(summary(`{"name":"report.pdf","sha256":"${sha256}","size":22}`), "report.pdf, 22 bytes");
  assert.equal(summary('{"name":"report.pdf"}'), '{"name":"report.pdf"}');
});

test("a healthy node has no problems, and others say what is wrong and what to do", () => {
  const st = /** @type {any} */ ({ agent: "lp2pnode/0.1.0 desk", peers: 1, disk_free: 2e9 });
  assert.deepEqual(problems(st, null), []);
  assert.equal(nodeSummary(st), "1 peer, 2.00\u202fGB of disk free, lp2pnode 0.1.0.");
  const disk = { name: "disk", code: "disk_low", detail: "12 MiB free", fix: "free disk space" };
  const duplicate = "another node runs with this node's key; stop it";
  const clock = "this clock is 40 s behind";
  const failed = [disk, { name: "identity", code: "duplicate_key", detail: duplicate }];
  assert.deepEqual(problems({ ...st, problems: failed, duplicate, time_warning: clock }, null), [
    { code: "disk_low", text: "Disk: 12 MiB free.", fix: "Free disk space." },
    { code: "duplicate_key", text: `Identity: ${duplicate}.`, fix: "" },
    { code: undefined, text: "This clock is 40 s behind.", fix: "" },
  ], "nothing is said twice");
  for (const warnings of [[], [{ name: "identity", code: "key_copied", detail: duplicate }]]) {
    assert.deepEqual(problems({ ...st, warnings, duplicate }, null).map((p) => p.code), ["key_copied"]);
  }
});

test("headers are fetched once and follow the events", async (t) => {
  const head = (/** @type {number} */ height, branch = "a") => /** @type {any} */ ({ height, hash: branch + height });
  /** @type {(response: any) => void} */
  let answer = () => {};
  const fetched = t.mock.method(globalThis, "fetch", () => new Promise((done) => { answer = done; }));
  const live = new Live();
  const happens = (/** @type {string} */ kind, /** @type {any} */ h) => {
    live.follow(kind, h);
    live.emit(kind, h);
  };
  const loading = live.loadHeads();
  happens("revert", head(2)); // while the response is under way: it may have this already, or not
  happens("block", head(2, "b"));
  happens("block", head(3, "b"));
  answer(Response.json([head(0), head(1), head(2)]));
  await loading;
  assert.deepEqual(live.heads.map((h) => h.hash), ["a0", "a1", "b2", "b3"]);
  happens("block", head(4, "b"));
  happens("revert", head(4, "b"));
  await live.loadHeads();
  assert.deepEqual(live.heads.map((h) => h.hash), ["a0", "a1", "b2", "b3"]);
  assert.equal(fetched.mock.callCount(), 1);
});

test("headers do not stand still after blocks that came before the stream began", async (t) => {
  const head = (/** @type {number} */ height) => /** @type {any} */ ({ height, hash: "a" + height });
  let tip = 1;
  const fetched = t.mock.method(globalThis, "fetch", async () => Response.json(Array.from({ length: tip + 1 }, (_, i) => head(i))));
  const live = new Live();
  await live.loadHeads();
  live.connected = true; // so that it does not ask for the status
  tip = 4;
  for (const height of [4, 5]) live.receive({ event: "block", id: "", data: head(height) });
  await live.loadHeads();
  assert.deepEqual(live.heads.map((h) => h.height), [0, 1, 2, 3, 4, 5]);
  assert.equal(fetched.mock.callCount(), 2);
});

test("the page begins again when its node has reached a pin, because it may show the refused branch", async (t) => {
  let pin = { height: 0, missing: true };
  t.mock.method(globalThis, "fetch", async () => Response.json({ genesis: "g", pin }));
  const timers = { setTimeout: () => 0, clearTimeout: () => {} };
  Object.assign(globalThis, { window: timers, document: {} });
  t.after(() => { for (const name of ["window", "document"]) Reflect.deleteProperty(globalThis, name); });
  const live = new Live();
  let resets = 0;
  live.addEventListener("reset", () => { resets++; });
  const seen = [];
  for (const missing of [true, true, false, false]) {
    pin = { height: 3, missing };
    await live.poll();
    seen.push(resets);
  }
  assert.deepEqual(seen, [0, 0, 1, 1]);
});
