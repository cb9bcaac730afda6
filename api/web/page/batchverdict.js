// The verdict on an archive, a log or one item (protocol §9.4). It passes the vectors of package record.

import { ARCHIVE, ITEM, LOG } from "./batch.js";
import { count, plural } from "./format.js";
import { notProved, notValid } from "./verdict.js";

/**
 * @typedef {import("./compare.js").Comparison} Comparison
 * @typedef {import("./verdict.js").Conclusion} Conclusion
 */

/** @param {import("./batch.js").Damage} damage */
export function concludeDamage({ line, message, cut }) {
  return cut
    ? notValid(`the receipt file is cut off at line ${line}: ${message}`,
      "If lp2pnode record was interrupted, repeat that command. Otherwise get a whole copy of the receipt file.")
    : notValid(`the receipt file is damaged or forged in line ${line}: ${message}`,
      "If another program has added that line, remove it. Otherwise use another copy of the receipt file. "
        + "The chain has only its root, so no node can make it again.");
}

/**
 * Turns the conclusion about the receipt that decides into that about the items.
 * @param {Comparison} c
 * @param {Conclusion | null} ofReceipt null if there is no receipt
 * @param {string} name of the user's folder or file
 * @returns {Conclusion}
 */
export function concludeBatch(c, ofReceipt, name) {
  const own = ofReceipt ?? notProved("no line of the receipt file has a receipt yet", "");
  if (own.state === "invalid") { // so the items mean nothing
    const append = ">> COPY, where COPY is a copy of the receipt file";
    return c.format === ITEM ? own : { ...own, basis: own.basis.replace("--out new-receipt.json", append) };
  }
  const changes = ["changed", "missing", "new", "unreadable"]
    .map((change) => ({ change, n: c.differences.filter((d) => d.change === change).length })).filter(({ n }) => n > 0);
  const proved = c.items - c.unproved;
  const from = own.organisation ? `, from ${own.organisation}` : "";
  const about = own.state !== "valid" ? `The receipt file itself is not proved yet: ${own.words.replace(/^.*?: /, "")}`
    : `${c.format === LOG ? `Up to line ${proved}, the log in the receipt file` : "The content of the receipt file"} `
      + `was on record by ${own.by}${from}.`;
  const basis = `${about} ${own.basis}`;
  let found = own;
  if (c.mismatch || changes.some(({ change }) => change !== "unreadable")) {
    const counts = changes.map(({ change, n }) => `${count(n)} ${change}`).join(", ");
    found = notValid(c.mismatch || `${name} differs from the archive on record: ${counts}`, basis);
  } else if (changes.length > 0) {
    found = notProved(`a part of ${name} cannot be read: check its permissions, and choose it again`, basis);
  } else if (own.state === "valid" && c.unproved > 0) {
    const before = from && `; the part before was on record by ${own.by}${from}`;
    const revoked = from && " If its key is revoked, no further receipt comes: see “A log of a revoked key” in docs/organisations.md.";
    found = notProved(`the receipt file has no receipt yet from line ${proved + 1} of the log on${before}`, basis + revoked);
  } else if (own.state === "valid") {
    const erased = plural(c.erased, "erased item");
    const except = c.erased === 0 ? "" : c.item ? `, but ${erased} may have had its path` : `, except for ${erased}`;
    found = { ...own, words: `VALID: ${c.subject} was on record by ${own.by}${from}${except}.` };
  }
  return { ...found, by: own.by, basis: [found.basis, ...c.notes, ...limitsOf(c, found)].join(" "), differences: c.differences };
}

/**
 * Adds to the notice which batch of a log it is about, and what the page has not checked.
 * @param {Comparison} c @param {Conclusion} found @returns {Conclusion}
 */
export function withScope({ format, item }, found) {
  if (!found.notice || format === ARCHIVE || item) return found;
  return { ...found, notice: format === ITEM ? `The status of a line is that of its own batch. ${found.notice}`
    : `The status of a log is that of its last batch. ${found.notice} This page has not checked whether the log goes on `
      + "after that batch. To check that, run lp2pnode verify with --current." };
}

/**
 * Says what a receipt file cannot show.
 * @param {Comparison} c @param {Conclusion} found
 */
function limitsOf({ erased, format, unproved }, { state }) {
  return [
    erased > 0 && `The receipt file has ${plural(erased, "erased item")}, of which it proves nothing. `
      + "Everybody who had the file can have erased them.",
    erased > 0 && format === ARCHIVE && state === "invalid" && "A file whose item is erased counts as new.",
    unproved > 0 && "If lp2pnode record --lines still runs, try again after the next blocks. "
      + "Otherwise start it again with this receipt file.",
    format === LOG && state === "valid"
      && "The date is that of the last batch. The receipt file cannot show whether the log went on after it.",
  ].filter((sentence) => sentence !== false);
}
