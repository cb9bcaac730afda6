import assert from "node:assert/strict";
import { test } from "node:test";
import { Unreachable, getBytes } from "../page/api.js";

/**
 * Downloads pieces that arrive after equal pauses, in virtual time.
 * @param {import("node:test").TestContext} t @param {number} count @param {number} size @param {number} pauseMS
 * @returns {Promise<{result: unknown, tookMS: number}>} the bytes or the error
 */
async function download(t, count, size, pauseMS) {
  let now = 0;
  let due = Infinity;
  let expire = () => {};
  t.mock.method(performance, "now", () => now);
  t.mock.method(globalThis, "setTimeout", (/** @type {() => void} */ f, /** @type {number} */ ms) => {
    due = now + ms;
    expire = f;
    return 0;
  });
  t.mock.method(globalThis, "fetch", async (/** @type {string} */ _, /** @type {{signal: AbortSignal}} */ { signal }) => {
    let sent = 0;
    const pull = (/** @type {ReadableStreamDefaultController} */ body) => {
      if (sent === count) return body.close();
      if (now + pauseMS > due) expire();
      now = Math.min(now + pauseMS, due);
      if (signal.aborted) return body.error(signal.reason);
      body.enqueue(new Uint8Array(size).fill(sent));
      sent++;
    };
    return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }), { headers: { "Content-Type": "application/json" } });
  });
  const result = await getBytes("/v1/blocks/1").catch((error) => error);
  return { result, tookMS: now };
}

test("a block of 1 MB arrives at 32 kbit/s", async (t) => {
  const { result, tookMS } = await download(t, 250, 4000, 1000);
  assert.deepEqual(result, Uint8Array.from({ length: 1_000_000 }, (_, i) => Math.floor(i / 4000)));
  assert.equal(tookMS, 250_000);
});

test("a response ends after 30 seconds of silence", async (t) => {
  const { result, tookMS } = await download(t, 2, 4000, 60_000);
  assert.ok(result instanceof Unreachable);
  assert.equal(tookMS, 30_000);
});

test("a response that trickles ends after about two minutes", async (t) => {
  const { result, tookMS } = await download(t, 1000, 1, 1000);
  assert.ok(result instanceof Unreachable);
  assert.equal(Math.floor(tookMS / 1000), 120);
});
