// The modules words*.js turn a finished report into sentences. Nothing that they do changes a result.

import { LOG } from "./batch.js";
import { ACCEPTABLE, isObjection, NOT_VALID, OBSOLETE, VALID } from "./findings.js";
import { CONTENT_PHRASES, sayContent } from "./wordscontent.js";
import { explainIssuer, explainPredecessor, ISSUER_PHRASES, sayIssuer, sayLedger } from "./wordsissuer.js";
import { explainItems, ITEM_PHRASES, sayItems } from "./wordsitems.js";
import { explainRecoveries } from "./wordsrecovery.js";
import { explainCutOff, explainTrust, sayBy, sayWitnessed, TRUST_PHRASES } from "./wordstrust.js";

/**
 * @typedef {import("./findings.js").Finding} Finding
 * @typedef {import("./findings.js").Report} Report
 * @typedef {string | false | undefined} Sentence it is left out unless it has words
 * @typedef {{claim?: string, except?: string, basis?: Sentence[]}} Phrase a finding in words. claim is a clause that can
 *   stand alone in the first line. In its place, except may say what the proof does not cover. basis explains the finding,
 *   and says what to do.
 */

const RECEIPT_PHRASES = { ...CONTENT_PHRASES, ...ISSUER_PHRASES, ...TRUST_PHRASES };

/** @param {Report} report @param {Finding} f @returns {Phrase} */
function phraseOf(report, f) {
  if (f.scope === "items") return ITEM_PHRASES[f.code](f, /** @type {import("./compare.js").Comparison} */ (report.items), report);
  return RECEIPT_PHRASES[f.code](f, /** @type {import("./verdict.js").Decoded} */ (report.v), report);
}

/** @param {Sentence[]} sentences */
function paragraphOf(sentences) {
  return sentences.filter((sentence) => sentence).join(" ");
}

/**
 * Returns the findings that the first line names if the content is not proved: the deciding one, the first objection,
 * every accusation, and each demand that cannot be checked.
 * @param {Report} report
 */
function headlineOf(report) {
  const objection = report.findings.findIndex(isObjection);
  if (report.provesContent()) return [];
  return report.findings.filter((f, i) => i === 0 || i === objection || f.result === NOT_VALID || f.code === "cannot_check");
}

/**
 * Returns the predicate of a proved receipt, "on record by …", with its reservations.
 * @param {Report} report @param {boolean} withItems those about the items are among them
 */
function onRecord(report, withItems) {
  const { from, name } = sayIssuer(report);
  let [text, qualified] = [`on record${sayLedger(report)} by ${sayBy(report)}${from}${sayWitnessed(report)}${name}`, false];
  for (const f of report.findings.filter((f) => !isObjection(f) && (withItems || f.scope === "receipt"))) {
    const { claim, except } = phraseOf(report, f);
    if (!claim && !except) continue;
    text += claim ? `, ${qualified ? "and" : "but"} ${claim}` : `${qualified ? "; it is proved" : ","} except for ${except}`; // no exception from a reservation
    qualified = Boolean(claim);
  }
  return text;
}

/**
 * Returns the first line of the verdict, after its result.
 * @param {Report} report
 */
export function summaryOf(report) {
  const { items, findings: [first] } = report;
  const status = report.status() ?? "";
  const label = OBSOLETE.includes(status) ? `${status}: ` : "";
  if (report.provesContent()) {
    const uncompared = report.has("not_compared") && first.result === VALID;
    return `${label}${items ? sayItems(items, report) : sayContent(report)} was ${onRecord(report, true)}${uncompared ? "; no file was compared" : ""}`;
  }
  const waits = first.code === "no_receipt_yet" && report.isProved() && items?.unproved && report.v?.organisation; // its key may be revoked
  const headline = headlineOf(report); // the others say "it", so they follow the objections, which name the content
  return label + [...headline.filter(isObjection), ...headline.filter((f) => !isObjection(f))].map((f) => phraseOf(report, f).claim).join("; ")
    + (waits ? `; the part before was ${onRecord(report, false)}` : "");
}

/**
 * Says what a proved receipt shows, although the user's content is not proved.
 * @param {Report} report
 */
function sayProvedPart(report) {
  const c = report.items;
  const part = !c ? "The receipt’s own record"
    : c.format === LOG ? `Up to line ${c.items - c.unproved}, the log in the receipt file` : "The content of the receipt file";
  return `${part} was ${onRecord(report, false)}.`;
}

/**
 * Returns the sentences about a finding that is not in the headline.
 * @param {Report} report @param {Finding} f @returns {Sentence[]}
 */
function explainFurther(report, f) {
  const { claim, except, basis = [] } = phraseOf(report, f);
  if (report.isProved() && !isObjection(f) && (f.scope === "receipt" || report.provesContent())) return basis; // onRecord has the claim
  if (isObjection(f) && f.scope === "receipt" && !report.isProved() && !report.isRefuted()) {
    return [`The receipt itself is not proved yet: ${claim}.`, ...basis];
  }
  return [claim && f.code !== "node_silent" && `In addition, ${claim}.`, except && `The comparison does not cover ${except}.`, ...basis];
}

/**
 * Says what the result depends on, and explains each finding.
 * @param {Report} report
 */
export function basisOf(report) {
  const headline = headlineOf(report);
  return paragraphOf([
    ...headline.flatMap((f) => phraseOf(report, f).basis ?? []),
    report.isProved() && !report.provesContent() && sayProvedPart(report),
    ...explainTrust(report), ...explainIssuer(report),
    ...report.findings.filter((f) => !headline.includes(f)).flatMap((f) => explainFurther(report, f)),
    explainPredecessor(report), explainCutOff(report), ...explainItems(report), explainRecoveries(report.facts.recoveries),
    adviseToAccept(report),
  ]);
}

/**
 * Names the way on if accepting would lift all that makes the verdict NOT VALID.
 * @param {Report} report
 */
function adviseToAccept(report) {
  const codes = report.findings.filter((f) => f.result === NOT_VALID).map((f) => f.code);
  return codes.length > 0 && codes.every((code) => ACCEPTABLE.includes(code) && !report.rulesOut(code))
    && `If you know the reason, accept ${codes.join(" and ")} under “Accept a finding” in the form that verifies a receipt.`;
}

/** These have no clause of their own, because the subject or the end of the first line shows them. */
const PLAIN_RESERVATIONS = new Map([
  ["other_name", "The content is on record under another name."], ["not_compared", "No file was compared with the record."],
]);

/**
 * Returns a paragraph for each reservation of a proved record, and for each thing that its receipt cannot show.
 * @param {Report} report
 */
export function reservationsOf(report) {
  const paragraphs = report.findings.map((f) => {
    const { claim, except, basis = [] } = phraseOf(report, f);
    const first = claim ? `${claim[0].toUpperCase()}${claim.slice(1)}.` : except ? `The proof does not cover ${except}.` : PLAIN_RESERVATIONS.get(f.code);
    return paragraphOf([first, ...basis]);
  });
  const recoveries = explainRecoveries(report.facts.recoveries);
  return [explainPredecessor(report), explainCutOff(report), recoveries, ...paragraphs, ...explainIssuer(report), ...explainItems(report)]
    .flatMap((text) => text || []);
}
