// Which answers the page takes for those of its node.

import assert from "node:assert/strict";
import { test } from "node:test";

import { get, getBytes, post, Problem, Unreachable } from "../page/api.js";

/** @type {(status: number, type: string, headers?: Record<string, string>) => Response} */
const answer = (status, type, headers = {}) =>
  new Response(JSON.stringify({ status, detail: "its words" }), { status, headers: { "Content-Type": type, ...headers } });

test("a proxy's answer is never the node's", async (t) => {
  let next = answer(200, "text/html");
  t.mock.method(globalThis, "fetch", async () => next);
  await assert.rejects(getBytes("/v1/genesis"), Unreachable);
  for (const status of [429, 502, 503, 504]) {
    for (const type of ["text/html", "application/json", "application/problem+json"]) {
      next = answer(status, type);
      await assert.rejects(get("/v1/records"), (e) => e instanceof Unreachable && e.message.includes(String(status)));
    }
  }
  for (const [status, words] of /** @type {const} */ ([[401, /401 Unauthorized/], [403, /403 Forbidden/], [404, /another server/]])) {
    next = answer(status, "application/json");
    await assert.rejects(get("/v1/records"), (e) => e instanceof Unreachable && words.test(e.message));
  }
  for (const status of [403, 404, 429]) {
    next = answer(status, "application/problem+json");
    await assert.rejects(post("/v1/transactions", ""), (e) => e instanceof Problem && e.message === "its words");
  }
});

test("the page sends nothing while a proxy has asked it to wait", async (t) => {
  let now = Date.now();
  t.mock.method(Date, "now", () => now);
  const fetched = t.mock.method(globalThis, "fetch", async () => answer(429, "text/html", { "Retry-After": "7" }));
  for (const [later, requests] of [[0, 1], [6999, 1], [1, 2]]) {
    now += later;
    await assert.rejects(get("/v1/status"), Unreachable);
    assert.equal(fetched.mock.callCount(), requests);
  }
});
