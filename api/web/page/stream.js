// The node's event stream. A browser makes at most six HTTP/1.1 connections to a server, and an EventSource
// keeps one of them. WebSockets do not count, so the page uses an EventSource only if a proxy passes no
// WebSocket, and only while its tab is visible.

import { readingToken, tokenHeaders } from "./signin.js";

const KINDS = ["start", "block", "revert", "transaction", "peer", "final"];

/**
 * @typedef {{event: string, id?: string, data?: any}} Message
 * @typedef {(url: URL, receive: (m: Message) => void, signal: AbortSignal) => Promise<void>} Stream passes on
 *   messages until the connection or the signal ends
 */

/** @type {Stream} */
export function streamByWebSocket(url, receive, signal) {
  return new Promise((done) => {
    const socket = new WebSocket(url.href.replace(/^http/, "ws"), readingToken() ? ["lp2p", "lp2p." + readingToken()] : []);
    const end = () => {
      socket.close(); // no message follows
      done();
    };
    socket.addEventListener("message", (e) => receive(JSON.parse(e.data)));
    socket.addEventListener("close", end);
    signal.addEventListener("abort", end);
  });
}

/** @type {Stream} */
export function streamByEventSource(url, receive, signal) {
  return new Promise((done) => {
    const source = new EventSource(url);
    const end = () => {
      source.close();
      done();
    };
    for (const event of KINDS) {
      source.addEventListener(event, (e) => receive({ event, id: e.lastEventId, data: JSON.parse(e.data) }));
    }
    source.addEventListener("error", end);
    signal.addEventListener("abort", end);
    document.addEventListener("visibilitychange", end, { signal });
  });
}

/**
 * Takes the place of an EventSource, which cannot send a token.
 * @type {Stream}
 */
export async function streamByFetch(url, receive, signal) {
  const stop = new AbortController();
  signal.addEventListener("abort", () => stop.abort());
  document.addEventListener("visibilitychange", () => stop.abort(), { signal });
  try {
    const response = await fetch(url, { headers: tokenHeaders(), signal: stop.signal });
    if (!response.ok || response.body === null) return;
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = "", chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      const messages = (rest + chunk.value).split("\n\n");
      rest = messages.pop() ?? "";
      for (const message of messages) {
        const field = (/** @type {string} */ name) =>
          message.split("\n").find((line) => line.startsWith(name + ":"))?.slice(name.length + 1).trimStart() ?? "";
        if (KINDS.includes(field("event"))) receive({ event: field("event"), id: field("id"), data: JSON.parse(field("data")) });
      }
    }
  } catch { /* the connection has ended */ }
}
