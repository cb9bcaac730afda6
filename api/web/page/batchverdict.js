// The verdict on an archive, a log or one item (protocol §9.4). It passes the vectors of package record.

import { ARCHIVE, ITEM, LOG } from "./batch.js";
import { explain, NOT_VALID, notProved, notValid, reserve, sayProved, VALID } from "./conclusion.js";
import { quoted } from "./content.js";
import { count, plural } from "./format.js";
import { conclude } from "./verdict.js";

/**
 * @typedef {import("./compare.js").Comparison} Comparison
 * @typedef {import("./conclusion.js").Conclusion} Conclusion
 * @typedef {import("./verdict.js").Demands} Demands
 * @typedef {Conclusion & {differences?: import("./compare.js").Difference[]}} BatchConclusion
 */

/** @param {import("./batch.js").Damage} damage */
export function concludeDamage({ line, message, cut, intact }) {
  return cut
    ? notValid("damaged", `the receipt file is cut off at line ${line}: ${message}`,
      "If lp2pnode record was interrupted, repeat that command. Otherwise get a whole copy of the receipt file.")
    : notValid("damaged", `the receipt file is damaged or forged in line ${line}: ${message}`,
      "If another program has added that line, remove it. Otherwise use another copy of the receipt file. "
        + "The chain has only its root, so no node can make it again."
        + (intact ? ` The batches up to line ${intact} of the log come before the damage.` : "")
        + (intact === null ? "" : " lp2pnode receipt extract still proves the lines of each intact batch. "
          + "If that line is a receipt, lp2pnode receipt ID prints it again."));
}

/**
 * Returns the conclusion about the items.
 * @param {Comparison} c @param {import("./receipt.js").Verdict | null} v of the receipt that decides, if there is one
 * @param {Demands} demands @param {import("./verdict.js").Facts} facts
 * @returns {BatchConclusion}
 */
export function concludeBatch(c, v, demands, facts) {
  const { subject, from, trusted } = demands; // the others are about the items
  const within = { appends: c.format !== ITEM, wholeLog: c.format === LOG && c.unproved === 0 };
  const own = v ? conclude(v, { subject, from, trusted }, facts, within)
    : c.format === ARCHIVE ? notProved("no_receipt_yet", "the receipt file has no receipt yet",
      "If lp2pnode record still runs, wait until it ends. If it was interrupted, repeat that command. "
        + "If a node’s page has saved the file, drop it there, and save it again with its receipt. Otherwise get a whole copy of the receipt file.")
    : notProved("no_receipt_yet", "no line of the receipt file has a receipt yet");
  if (own.result === NOT_VALID) return own; // so the items mean nothing
  if (own.notice && c.format === LOG) own.notice = `The status of a log is that of its last batch. ${own.notice}`;
  if (own.notice && c.format === ITEM && !c.item) own.notice = `The status of a line is that of its own batch. ${own.notice}`;
  const objection = objectionTo(c, own, demands) ?? objectionToEnd(c, own, demands, facts);
  const found = objection ? { ...objection, by: own.by, basis: aboutReceipt(c, own) } : own;
  if (found.result === VALID) acceptItems(c, found, demands);
  explain(found, found.code === "log_grown" && aboutCut(c, facts), aboutRepeated(c.log.repeated));
  explain(found, ...c.notes, ...limitsOf(c, found), c.unproved > 0 && own.organisation !== undefined
    && "If its key is revoked, no further receipt comes: see “A log of a revoked key” in docs/organisations.md.");
  return { ...found, differences: ["all_erased", "wrong_name"].includes(found.code) ? [] : c.differences };
}

/**
 * Returns the first reason why the items are not proved, whatever the receipt proves, or null.
 * @param {Comparison} c @param {Conclusion} own about the receipt @param {Demands} demands
 */
function objectionTo(c, own, { complete, name, content }) {
  if (complete && c.erased > 0) return notValid("erased", `the receipt file is not complete: it has ${plural(c.erased, "erased item")}`);
  if (c.erased > 0 && c.erased === c.items) return notProved("all_erased", "each item of the receipt file is erased, so it proves nothing");
  if (name && !c.named) return notValid("wrong_name", `the receipt file has no file named ${quoted(name)}`);
  const changes = ["changed", "missing", "new", "unreadable", "left_out"]
    .map((change) => ({ change, n: c.differences.filter((d) => d.change === change).length })).filter(({ n }) => n > 0);
  if (c.mismatch || changes.some(({ change }) => change !== "unreadable" && change !== "left_out")) {
    const counts = changes.map(({ change, n }) => `${count(n)} ${change}`).join(", ");
    return notValid("differs", c.mismatch || `${content?.name} differs from the archive on record: ${counts}`);
  }
  const leftOut = changes.find(({ change }) => change === "left_out")?.n;
  if (leftOut) return notProved("left_out", `${plural(leftOut, "file")} of ${content?.name} could not be read when the archive was recorded`);
  if (c.noFile) return notProved("excluded", `no file of the archive was compared with ${content?.name}${c.excluded}`);
  if (changes.length > 0) {
    return notProved("unreadable", `a part of ${content?.name} cannot be read: check its permissions, and choose it again`);
  }
  if (c.doubtful) {
    return notProved("ambiguous_path",
      `${content?.name} is on record as ${quoted(c.item)}, but it may stand for ${quoted(c.rival)}, which has other content`);
  }
  return null;
}

/**
 * Returns why the end of a log is not proved, although the receipt is, or null.
 * @param {Comparison} c @param {Conclusion} own about the receipt @param {Demands} demands
 * @param {import("./verdict.js").Facts} facts
 */
function objectionToEnd(c, own, { content }, { continued }) {
  const { grownAfter, cutLine } = c.log;
  if (own.result !== VALID) return null;
  if (grownAfter !== null && c.unproved === 0 && continued && typeof continued === "string") {
    return notValid("log_goes_on",
      `${content?.name} goes on after line ${grownAfter}, and so does the log on record: the receipt file is an old copy, or was cut`);
  }
  if (grownAfter !== null) {
    return notProved("log_grown", `${content?.name} has grown: it is proved up to line ${Math.min(grownAfter, c.items - c.unproved)}`
      + exceptErased(c) + (["withdrawn", "replaced", "stolen"].includes(own.code) ? `, but its last batch has the status ${own.code}` : ""));
  }
  if (c.unproved === 0) return cutLine ? notProved("no_receipt_yet", `the receipt file ends in the middle of its line ${cutLine}`) : null;
  return notProved("no_receipt_yet", `the receipt file has no receipt yet from line ${c.items - c.unproved + 1} of the log on`
    + (own.organisation ? `; the part before was ${own.onRecord}` : ""));
}

/**
 * Says whether a node rules out that the receipt file of a grown log was cut.
 * @param {Comparison} c @param {import("./verdict.js").Facts} facts
 */
function aboutCut({ unproved }, { continued }) {
  if (unproved === 0 && continued === "") return "The node has no later batch of this log.";
  return `${unproved > 0 ? "While its last lines have no receipt" : "Without a node"}, this verdict cannot rule out that somebody `
    + "has cut the receipt file and changed the later lines.";
}

/** @param {number[]} lines that were recorded in parts */
function aboutRepeated(lines) {
  if (lines.length < 2) return lines.length === 1 && `Line ${lines[0]} had no end at first, and was recorded again when it went on.`;
  const more = lines.length > 10 ? ` and ${count(lines.length - 10)} more` : "";
  return `Lines ${lines.slice(0, 10).join(", ")}${more} had no end at first, and were recorded again when they went on.`;
}

/**
 * Says what the receipt proves, if the items decide the result.
 * @param {Comparison} c @param {Conclusion} own
 */
function aboutReceipt({ format, items, unproved }, own) {
  if (own.result !== VALID) return `The receipt file itself is not proved yet: ${own.summary}. ${own.basis}`;
  return `${format === LOG ? `Up to line ${items - unproved}, the log in` : "The content of"} the receipt file was ${own.onRecord}. ${own.basis}`;
}

/**
 * Adds the reservations about the items to a valid conclusion.
 * @param {Comparison} c @param {Conclusion} found @param {Demands} demands
 */
function acceptItems(c, found, { content, text, name }) {
  if (c.renamed && !name) reserve(found, "other_name");
  if (c.rival) reserve(found, "ambiguous_path");
  if (c.erased > 0) reserve(found, "erased");
  if (c.excluded) reserve(found, "excluded");
  const rival = c.rival && `, but its path also fits ${quoted(c.rival)}, which has other content`;
  sayProved(found, c.subject, rival + exceptErased(c) + c.excluded, Boolean(content || text));
}

/** @param {Comparison} c */
function exceptErased({ erased, erasedLines: lines, item }) {
  if (erased === 0) return "";
  const items = plural(erased, "erased item");
  if (item) return `, but ${items} may have had its path`; // also after a match by path, because that one may be longer
  if (lines.length === 0) return `, except for ${items}`;
  const more = erased > lines.length ? ` and ${count(erased - lines.length)} more` : "";
  return `, except for ${items}: the text of ${erased === 1 ? "line" : "lines"} ${lines.join(", ")}${more} is not proved`;
}

/**
 * Says what a receipt file cannot show.
 * @param {Comparison} c @param {Conclusion} found
 */
function limitsOf({ erased, erasedLines, format, log, rival, unproved }, { result, code }) {
  return [
    rival !== "" && "To say which item you mean, enter its path as the name on record.",
    erased > 0 && `The receipt file has ${plural(erased, "erased item")}, of which it proves nothing. `
      + "Everybody who had the file can have erased them.",
    erased > 0 && format === ARCHIVE && code === "differs" && "A file whose item is erased counts as new.",
    erasedLines.length > 0 && "An erased line keeps its place in the log, and may have any text.",
    (unproved > 0 || log.cutLine > 0 || code === "log_grown") && "If lp2pnode record --lines still runs, try again after the next blocks. "
      + "Otherwise start it again with this receipt file.",
    format === LOG && result === VALID
      && "The date is that of the last batch. The receipt file cannot show whether the log went on after it.",
  ];
}
