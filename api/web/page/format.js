// Numbers, times and hashes as people read them.

import { utf8 } from "./bytes.js";
import { parseOrdinary } from "./canonical.js";
import { ifMined } from "./traits.js";

/** @param {number | bigint} n */
export function count(n) {
  return n.toString().replace(/\B(?=(\d{3})+$)/g, "\u202f");
}

/**
 * Returns a number with its noun: 1 block, 2 blocks.
 * @param {number} n
 * @param {string} one
 * @param {string} [more]
 */
export function plural(n, one, more = one + "s") {
  return `${count(n)} ${n === 1 ? one : more}`;
}

/**
 * Returns a number in few digits: 4.2 k, 17 M.
 * @param {number} n
 * @param {string} [unit]
 */
export function rough(n, unit = "") {
  const steps = ["", "k", "M", "G", "T", "P", "E"];
  let i = 0;
  while (n >= 999.5 && i < steps.length - 1) {
    n /= 1000;
    i++;
  }
  const digits = n >= 99.5 || (i === 0 && Number.isInteger(n)) ? 0 : n >= 9.95 ? 1 : 2;
  return `${n.toFixed(digits)}\u202f${steps[i]}${unit}`.trim();
}

/** @param {number} ms */
export function duration(ms) {
  const abs = Math.abs(ms);
  if (abs < 1000) return `${Math.round(ms)} ms`;
  if (abs < 10_000) return `${(ms / 1000).toFixed(1)} s`;
  if (abs < 120_000) return `${Math.round(ms / 1000)} s`;
  if (abs < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  if (abs < 172_800_000) return `${Math.round(ms / 3_600_000)} h`;
  return `${Math.round(ms / 86_400_000)} days`;
}

/**
 * Returns how long ago a time is, in words.
 * @param {number} then
 * @param {number} [now] Unix ms
 */
export function ago(then, now = Date.now()) {
  const ms = now - then;
  if (ms < -1000) return `in ${duration(-ms)}`;
  return ms < 1000 ? "just now" : `${duration(ms < 120_000 ? Math.floor(ms / 1000) * 1000 : ms)} ago`;
}

/** @param {number | string} time Unix ms, or a date in RFC 3339 */
export function clock(time) {
  const d = new Date(time);
  const two = (/** @type {number} */ n) => String(n).padStart(2, "0");
  return `${d.getFullYear()}-${two(d.getMonth() + 1)}-${two(d.getDate())} `
    + `${two(d.getHours())}:${two(d.getMinutes())}:${two(d.getSeconds())}`;
}

/** @param {number} time Unix ms */
export function utc(time) {
  return new Date(time).toUTCString().slice(5, 25) + " UTC";
}

/**
 * Returns the time zone of a time, such as UTC+1.
 * @param {number | string} time Unix ms, or a date in RFC 3339
 */
export function zone(time) {
  const minutes = -new Date(time).getTimezoneOffset();
  const [hours, rest] = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60];
  return "UTC"
    + (minutes === 0
      ? ""
      : (minutes < 0 ? "−" : "+") + hours + (rest === 0 ? "" : ":" + String(rest).padStart(2, "0")));
}

/**
 * Shortens a hash or address to its first and last characters.
 * @param {string} text
 */
export function short(text) {
  if (text.length <= 14) return text;
  return text.startsWith("12D3KooW") ? "…" + text.slice(-8) : text.slice(0, 6) + "…" + text.slice(-6);
}

/**
 * Returns the name of a node, which follows the version in its agent, or "".
 * @param {string | undefined} agent
 */
export function nodeName(agent) {
  return (agent || "").split(" ").slice(1).join(" ");
}

/**
 * Reports whether only its own machine can reach a multiaddr.
 * @param {string} address
 */
export function isLoopback(address) {
  return /^\/ip4\/127\.|^\/ip6\/::1\//.test(address);
}

/** @param {number} bytes */
export function bytes(bytes) {
  if (bytes < 1000) return `${bytes} bytes`;
  return rough(bytes, "B");
}

/**
 * @typedef {{name: string, sha256: string, size: number}} RecordedFile
 * @typedef {{subject?: string, file?: RecordedFile, text?: string, withdrawn?: boolean}} Recorded what a record says
 * @typedef {{after?: number, files?: number, lines?: number, previous?: string, root: string}} Batch
 */

/** @param {any} f */
function isRecordedFile(f) {
  const { size, ...texts } = f;
  return /^(base64,)?name,sha256,size(,text)?$/.test(Object.keys(f).sort().join())
    && Object.values(texts).every((t) => typeof t === "string") && f.text !== "" && f.base64 !== ""
    && /^[0-9a-f]{64}$/.test(f.sha256) && Number.isSafeInteger(size);
}

/**
 * Returns what the data of a transaction says, in any JSON layout. Data of no other form is a text.
 * @param {string} data
 * @returns {Recorded}
 */
export function recordOf(data) {
  try {
    const { type, ...r } = JSON.parse(data);
    // This throws for repeated fields and for fractions. It knows no true, which only withdrawn may be.
    parseOrdinary(utf8(data.replace(/("[^"\\]*(?:\\.[^"\\]*)*")|true/g, (_, text) => text ?? "1")));
    if (type === undefined && isRecordedFile(r)) return { file: r };
    const isText = (/** @type {unknown} */ t) => typeof t === "string" && t !== "";
    if (type === "lp2p.subject" && data.includes('"lp2p.subject"')
      && /^(file,subject|subject,text|subject,(text,)?withdrawn)$/.test(Object.keys(r).sort().join())
      && isText(r.subject) && utf8(r.subject).length <= 256 && !/\p{Cc}/u.test(r.subject)
      && (r.file === undefined || isRecordedFile(r.file)) && isText(r.text ?? "none") && (r.withdrawn ?? true) === true) {
      return r;
    }
  } catch { /* it is a text */ }
  return { text: data };
}

/**
 * Returns the batch that a record is, or null. Only canonical JSON is a batch (protocol §9.1).
 * @param {string} data
 * @returns {Batch | null}
 */
export function batchOf(data) {
  const [n, hash] = ["[1-9]\\d{0,15}", '"[0-9a-f]{64}"'];
  const form = `^{("files":${n}|"lines":${n}|"after":${n},"lines":${n},"previous":${hash}),"root":${hash}}$`;
  return typeof data === "string" && new RegExp(form).test(data) ? JSON.parse(data) : null;
}

/** @param {Batch} batch */
export function batchSummary({ files, lines = 0 }) {
  return files ? `an archive of ${plural(files, "file")}` : `a batch of ${plural(lines, "line")} of a log`;
}

/**
 * Returns what a record says, in one line.
 * @param {Recorded} record
 */
export function recordSummary({ subject, file, text = "", withdrawn }) {
  const start = text.length > 80 ? text.slice(0, 80) + "…" : text;
  const what = file ? `${file.name}, ${bytes(file.size)}` : withdrawn ? "Withdrawal" + (start && ": " + start) : start;
  return subject ? `${what} (about ${subject})` : what;
}

/**
 * Returns what a record from the node's list says, in one line.
 * @param {import("./api.js").RecordEntry} r
 */
export function entrySummary(r) {
  const batch = !r.withdrawal && batchOf(r.text ?? "");
  return recordSummary({ ...r, text: batch ? batchSummary(batch) : r.text, withdrawn: r.withdrawal });
}

/**
 * Returns what a transaction records, in one line.
 * @param {string} data
 */
export function summary(data) {
  const batch = batchOf(data);
  return batch ? batchSummary(batch) : recordSummary(recordOf(data));
}

/**
 * Says how settled a transaction of the chain is.
 * @param {{confirmations: number, final?: boolean}} at
 */
export function settled(at) {
  return at.final ? "final" : `with ${plural(at.confirmations, "confirmation")}`;
}

/**
 * Describes how a block or transaction reached this node.
 * @param {{origin: string, peer?: string}} source @param {(id: string) => string} [label] names the peer
 */
export function origin(source, label = short) {
  const from = source.peer ? ` from peer ${label(source.peer)}` : "";
  switch (source.origin) {
    case "miner": return ifMined("mined", "produced") + " by this node";
    case "api": return "submitted to this node’s API";
    case "gossip": return "received by gossip" + from;
    case "sync": return "fetched" + from;
    case "": return "part of genesis";
  }
  return source.origin + from;
}
