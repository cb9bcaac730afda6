// The words about the items of an archive or a log.

import { ARCHIVE, extendsLine, ITEM, LOG } from "./batch.js";
import { countOf } from "./compare.js";
import { quoted } from "./content.js";
import { IGNORE_NAME } from "./exclude.js";
import { NOT_VALID, VALID } from "./findings.js";
import { count, plural } from "./format.js";
import { causeOfChange, quoteLine, showLines } from "./linecause.js";

/**
 * @typedef {import("./compare.js").Comparison} Comparison
 * @typedef {import("./findings.js").Report} Report
 * @typedef {import("./words.js").Phrase} Phrase
 */

const NO_SINGLE_TEXT = "the receipt file records no single text: compare a file with it, or use the proof of one line";
export const LINKS_UNSEEN = "A browser does not show which entries of a folder are symbolic links, and may leave them out. "
  + "No archive covers them, and lp2pnode verify names them.";

/**
 * Says in a few words what a receipt file proves.
 * @param {Comparison} c @param {Report} report
 */
export function sayItems({ format, item, items, unproved, files, leaf, number, log }, { demands: { content } }) {
  if (format === LOG) return content ? `${content.name} with ${plural(items, "line")}` : `a log of ${plural(items - unproved, "line")}`;
  if (content && "entries" in content) return leaf ? `the file ${quoted(item)} of ${content.name}` : `${content.name} with ${plural(files ?? 0, "file")}`;
  if (content && log.onlyText) return `the text of ${content.name}`;
  if (content) return item ? `${content.name}, as ${quoted(item)},` : `line ${number} of ${content.name}`;
  if (!leaf) return `an archive of ${plural(items, "file")}`;
  const hash = `with SHA-256 ${leaf.sum.split(":")[1]}`;
  return item ? `a file ${quoted(item)} ${hash}` : `line ${number} of a log, ${leaf.line ? quoteLine(leaf.line) : hash},`;
}

/** @param {import("./batch.js").Damage} damage @returns {Phrase} */
function sayDamage({ line, message, cut, intact }) {
  return cut ? {
    claim: `the receipt file is cut off at line ${line}: ${message}`,
    basis: ["If lp2pnode record was interrupted, repeat that command. Otherwise get a whole copy of the receipt file."],
  } : {
    claim: `the receipt file is damaged or forged in line ${line}: ${message}`,
    basis: [
      "If another program has added that line, remove it. Otherwise use another copy of the receipt file.",
      "The chain has only its root, so no node can make it again.",
      Boolean(intact) && `The batches up to line ${intact} of the log come before the damage.`,
      intact !== null && "lp2pnode receipt extract still proves the lines of each intact batch. "
        + "If that line is a receipt, lp2pnode receipt ID prints it again.",
    ],
  };
}

/**
 * @param {import("./compare.js").Mismatch | {kind: "folder"}} m @param {Comparison} c
 * @param {import("./verdict.js").Demands} demands @returns {Phrase}
 */
function sayMismatch(m, c, { content, text = "" }) {
  const name = content?.name ?? "";
  switch (m.kind) {
    case "text": return { claim: c.format === ITEM ? `the text ${quoted(text, 60)} is not the item on record` : NO_SINGLE_TEXT };
    case "notAFolder": return { claim: `${name} is a folder, but the receipt file records a ${c.format === LOG ? "log" : "line"}` };
    case "noSuchFile": return { claim: `the archive has no file with the path or the content of ${name}` };
    case "file":
      return { claim: `${name} is not the file ${quoted(m.path)} on record`, basis: [m.equal && `Its content is on record as ${quoted(m.equal)}.`] };
    case "line":
      return {
        claim: m.change === "missing" ? `line ${m.line} is missing from ${name}`
          : `line ${m.line} of ${name} was ${m.change === "new" ? "added: it is not on record" : "changed"}`,
        basis: [...showLines(m.line, name, m.want, m.got), m.change === "changed" && causeOfChange(m.want, m.got),
          c.format === LOG ? m.line > 1 ? "The lines before it agree with the receipt file." : "If the log was rotated, compare the rotated file."
            : m.got !== null && extendsLine(m.got, m.want) && "If the line had no end yet when the proof was made, extract the proof again."],
      };
    default: {
      const counts = /** @type {const} */ (["changed", "missing", "new", "unreadable", "left_out"])
        .filter((change) => countOf(c, change) > 0).map((change) => `${count(countOf(c, change))} ${change}`);
      return { claim: `${name} differs from the archive on record: ${counts.join(", ")}` };
    }
  }
}

/** @param {Comparison} c */
function erasedItems({ erased, erasedLines: lines }) {
  const items = plural(erased, "erased item");
  if (lines.length === 0) return items;
  const more = erased > lines.length ? ` and ${count(erased - lines.length)} more` : "";
  return `${items}: the text of ${erased === 1 ? "line" : "lines"} ${lines.join(", ")}${more} is not proved`;
}

/**
 * Names the patterns, because anything can hide under them.
 * @param {Comparison} c
 */
function excludedFiles({ ignored, excluded }) {
  /** @type {(patterns: string[], who: string) => string[]} */
  const part = (patterns, who) => patterns.length === 0 ? [] : [`what ${who} out (${patterns.map((text) => quoted(text)).join(", ")})`];
  return [...part(ignored, `its ${IGNORE_NAME} leaves`), ...part(excluded, "you have left")].join(" and ");
}

/**
 * It also says whether a node rules out that the receipt file was cut.
 * @param {Comparison} c @param {Report} report @returns {Phrase}
 */
function sayGrown(c, report) {
  const [{ content }, { later }, whole] = [report.demands, report.facts, c.log.grownAfter ?? 0];
  const failed = report.findings.some((f) => f.result === NOT_VALID || f.result !== VALID && f.scope === "receipt" || f.code === "all_erased");
  if (!report.isProved() || failed) return { claim: `${content?.name} goes on after line ${whole}, which is the last one that the receipt file has` };
  return {
    claim: `${content?.name} has grown: it is proved up to line ${Math.min(whole, c.items - c.unproved)}`
      + (c.erased > 0 ? `, except for ${erasedItems(c)}` : ""),
    basis: [later && !later.failure && c.log.waiting.length === 0 ? "The node has no later batch of this log."
      : `${c.unproved > 0 ? "While its last lines have no receipt" : "Without a node"}, this verdict cannot rule out that somebody `
        + "has cut the receipt file and changed the later lines."],
  };
}

/** @param {number[]} lines that were recorded in parts @returns {Phrase} */
function sayRepeated(lines) {
  const more = lines.length > 10 ? ` and ${count(lines.length - 10)} more` : "";
  return {
    claim: lines.length === 1 ? `line ${lines[0]} was recorded again after it had become longer`
      : `lines ${lines.slice(0, 10).join(", ")}${more} were recorded again after they had become longer`,
    basis: ["That happens when a program stops in the middle of a line, but also when somebody adds to a recorded line.",
      "The receipt file has each form of the line."],
  };
}

/**
 * By code. c is null if the receipt file is damaged.
 * @type {Record<string, (f: import("./findings.js").Finding, c: Comparison, report: Report) => Phrase>}
 */
export const ITEM_PHRASES = {
  damaged: ({ detail }) => sayDamage(detail),
  differs: ({ detail }, c, { demands }) => sayMismatch(detail, c, demands),
  wrong_name: (_f, _c, { demands: { name = "" } }) => ({ claim: `the receipt file has no file named ${quoted(name)}` }),
  cannot_check: ({ detail: { demand } }, c, { demands: { content, name = "" } }) => demand === "text" ? { claim: NO_SINGLE_TEXT }
    : demand === "name" ? {
      claim: `a log has no file name on record, so the name ${quoted(name)} cannot be checked`,
      basis: ["Leave that field empty. To require the name under which a log was recorded, enter it as the subject."],
    } : {
      claim: `this verifier cannot check ${content?.name}, because it is compressed with ${c.compression}`,
      basis: ["Unpack it first. lp2pnode verify also reads logs in xz, zstd and bzip2."],
    },
  all_erased: () => ({ claim: "each item of the receipt file is erased, so it proves nothing" }),
  erased: ({ result }, c) => result !== VALID ? { claim: `the receipt file is not complete: it has ${erasedItems(c)}` }
    : c.item ? { claim: `${plural(c.erased, "erased item")} may have had its path` } // also after a match, because that path may be longer
      : { except: erasedItems(c) },
  left_out: (_, c, { demands: { content } }) => ({
    claim: `${plural(countOf(c, "left_out"), "file")} of ${content?.name} could not be read when the archive was recorded`,
  }),
  unreadable: (_f, _c, { demands: { content } }) => ({ claim: `a part of ${content?.name} cannot be read: check its permissions, and choose it again` }),
  excluded: ({ result }, c, { demands: { content } }) => result === VALID ? { except: excludedFiles(c) }
    : { claim: `no file of the archive was compared with ${content?.name}${excludedFiles(c) && `, except for ${excludedFiles(c)}`}` },
  ambiguous_path: ({ result }, { item, rival }, { demands: { content } }) => ({
    claim: `${result === VALID ? "its path also fits" : `${content?.name} is on record as ${quoted(item)}, but it may stand for`} `
      + `${quoted(rival)}, which has other content`,
    basis: ["To say which item you mean, enter its path as the name on record."],
  }),
  other_name: () => ({}),
  not_compared: () => ({}),
  log_restarted: ({ result }) => ({
    claim: `${result === VALID ? "its recorder" : "the recorder of the log"} had to begin again`,
    basis: ["The recorder began this log because earlier lines were changed or lost, so it does not prove what the log said before.",
      "Compare it with the receipt file of the log before it."],
  }),
  line_extended: ({ result, detail: line }, c) => result === VALID ? sayRepeated(c.leaf ? [c.number] : c.log.repeated) : {
    claim: `line ${line} has become longer since it was recorded`,
    basis: ["Only the beginning of that line is proved.",
      "A program may have been in the middle of the line, but somebody who has added to it leaves the same traces."],
  },
  log_goes_on: ({ result }, c, { demands: { content } }) => ({
    claim: result === NOT_VALID
      ? `${content?.name} goes on after line ${c.log.grownAfter}, and so does the log on record: the receipt file is an old copy, or was cut`
      : `the log on record goes on with a batch that the receipt file does not have, so its lines from ${c.items - c.unproved + 1} on are not proved`,
  }),
  log_grown: (_, c, report) => sayGrown(c, report),
  no_receipt_yet: (_, { items, unproved, log }) => ({
    claim: unproved === 0 ? `the receipt file ends in the middle of its line ${log.cutLine}`
      : `the receipt file has no receipt yet from line ${items - unproved + 1} of the log on`,
  }),
};

/**
 * Says what a receipt file, or a browser, cannot show.
 * @param {Report} report @returns {import("./words.js").Sentence[]}
 */
export function explainItems(report) {
  const c = report.items;
  if (!c || report.isRefuted()) return [];
  const running = c.unproved > 0 || c.log.cutLine > 0 || report.has("log_grown");
  const hasEnded = Boolean(report.facts.ended);
  return [
    c.erased > 0 && `The receipt file has ${plural(c.erased, "erased item")}, of which it proves nothing. `
      + "Everybody who had the file can have erased them.",
    c.erased > 0 && c.format === ARCHIVE && report.has("differs") && "A file whose item is erased counts as new.",
    c.erasedLines.length > 0 && "An erased line keeps its place in the log, and may have any text.",
    c.files !== null && LINKS_UNSEEN,
    running && hasEnded
      && "The ledger has ended, so no further receipt will come. To copy the part that is proved, run lp2pnode receipt trim.",
    running && !hasEnded && "If lp2pnode record --lines still runs, try again after the next blocks. Otherwise start it again with this receipt file.",
    c.format === LOG && report.provesContent() && "The date is that of the last batch. The receipt file cannot show whether the log went on after it.",
    c.unproved > 0 && report.isProved() && report.v?.organisation
      && "If its key is revoked, no further receipt comes: see “A log of a revoked key” in lp2pnode help organisations.",
  ];
}
