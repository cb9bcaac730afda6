// The findings of a check, and the one rule by which they give a result and a code (protocol §9.4). The tables are
// those of package record.

/**
 * @typedef {"receipt" | "items"} Scope what a finding is about: a receipt and the file or text that it records
 *   directly, or the items of an archive or a log
 * @typedef {{code: string, result: string, scope: Scope, detail?: any}} Finding one fact that limits or contradicts a
 *   proof. Its result is VALID for a reservation. detail has the heights, hashes or paths from which the words are made.
 * @typedef {"" | "tipHash" | "recordHash" | "node" | "genesis" | "publisher"} Anchor what proves a receipt, if anything
 */

export const [VALID, NOT_VALID, NOT_PROVED] = ["VALID", "NOT VALID", "NOT PROVED YET"];

/** @type {(result: string, scope: Scope, codes: string) => Finding[]} */
const ranked = (result, scope, codes) => codes.split(" ").map((code) => ({ code, result, scope }));

/** The order of findings. The first one decides. */
export const PRECEDENCE = [
  ranked(NOT_VALID, "receipt", "damaged differs wrong_name wrong_subject wrong_sender unsigned forged_organisation bad_certificate"),
  ranked(NOT_VALID, "receipt", "before_genesis other_checkpoint other_block dated_back"),
  ranked(NOT_VALID, "receipt", "stolen withdrawn replaced log_forked log_goes_on"),
  ranked(NOT_VALID, "items", "damaged wrong_name differs log_goes_on erased log_restarted"),

  ranked(NOT_PROVED, "receipt", "other_hash needs_receipt_file cannot_check"),
  ranked(NOT_PROVED, "items", "all_erased cannot_check left_out excluded unreadable ambiguous_path line_extended log_goes_on"),
  ranked(NOT_PROVED, "receipt", "timestamp_unrecorded no_receipt_yet untrusted_recovery no_trust node_lacks_block"),
  ranked(NOT_PROVED, "receipt", "not_witnessed bad_checkpoint organisation_unproved subject_unproved status_unknown node_silent"),
  ranked(NOT_PROVED, "items", "log_grown no_receipt_yet"),

  ranked(VALID, "receipt", "stolen withdrawn replaced log_forked log_goes_on predecessor"),
  ranked(VALID, "items", "log_restarted"),
  ranked(VALID, "receipt", "status_unknown time_unconfirmed"),
  ranked(VALID, "items", "erased"),
  ranked(VALID, "receipt", "line_extended"),
  ranked(VALID, "items", "line_extended excluded links_skipped ambiguous_path other_name not_compared"),
  ranked(VALID, "receipt", "other_name not_compared ledger_ended"),
].flat();

/** These show that a receipt is no evidence at all. Only they end the checks. */
export const REFUTATIONS = ["damaged", "unsigned", "forged_organisation", "bad_certificate", "before_genesis", "other_checkpoint", "other_block"];

/** These leave the record itself proved, even if they fail a demand. */
export const QUALIFICATIONS = [
  "organisation_unproved", "subject_unproved", "stolen", "withdrawn", "replaced", "log_forked", "log_goes_on", "status_unknown", "node_silent",
  "dated_back",
];

/** The statuses of a record that no longer holds, the worst first. Each is also a code. */
export const OBSOLETE = ["stolen", "withdrawn", "replaced"];

/** These are NOT VALID, unless the user knows their reason and accepts them. */
export const ACCEPTABLE = ["stolen", "erased", "log_restarted", "log_forked"];

/** @param {Finding} f */
function rankOf({ code, result, scope }) {
  const rank = PRECEDENCE.findIndex((row) => row.code === code && row.result === result && row.scope === scope);
  if (rank < 0) throw new Error(`the finding ${code} has no place in the table of precedence`);
  return rank;
}

/** @param {Finding[]} findings */
function byPrecedence(findings) {
  return findings.map((f) => ({ f, rank: rankOf(f) })).sort((a, b) => a.rank - b.rank).map(({ f }) => f);
}

/**
 * Returns the result and the code of a verdict, and its findings with the deciding one first. Each code comes once, with
 * its worst result. No other function sets a result.
 * @param {Finding[]} findings in any order
 */
export function decide(findings) {
  const distinct = byPrecedence(findings).map(({ code, result }) => ({ code, result }))
    .filter((f, i, all) => all.findIndex((other) => other.code === f.code) === i);
  return { ...distinct[0] ?? { code: "valid", result: VALID }, findings: distinct };
}

/**
 * Reports whether a finding denies that the user's content is on record.
 * @param {Finding} f
 */
export function isObjection({ code, result, scope }) {
  return result !== VALID && (scope === "items" || !QUALIFICATIONS.includes(code));
}

/** What the checks have established. They only add to it. */
export class Report {
  /**
   * @param {import("./verdict.js").Demands} demands @param {import("./verdict.js").Facts} [facts]
   * @param {import("./compare.js").Comparison | null} [items] what the receipt file of an archive, a log or one item says
   */
  constructor(demands, facts = {}, items = null) {
    this.demands = demands;
    this.facts = facts;
    this.items = items;
    /** @type {Finding[]} by precedence */
    this.findings = [];
    /** @type {import("./verdict.js").Decoded | null} the receipt, if its parts fit together */
    this.v = null;
    /** @type {Anchor} */
    this.anchor = "";
    this.date = 0; // that the anchor proves, in Unix ms
    /** @type {import("./witness.js").Witnessed | undefined} */
    this.witnessed = undefined;
    /** @type {import("./standing.js").BatchName | undefined} */
    this.name = undefined;
    this.current = false; // a node has established that neither the record nor its name has a successor
    this.continued = ""; // a later transaction of the log, which the receipt file lacks
  }

  /** @param {string} result @param {string} code @param {any} [detail] @param {Scope} [scope] */
  add(result, code, detail, scope = "receipt") {
    this.findings = byPrecedence([...this.findings, { code, result, scope, detail }]);
  }

  /** @param {string} result @param {string} code @param {any} [detail] */
  addOfItems(result, code, detail) {
    this.add(result, code, detail, "items");
  }

  /** @param {string} code */
  has(code) {
    return this.findings.some((f) => f.code === code);
  }

  /**
   * Returns the result of a finding that is ACCEPTABLE.
   * @param {string} code
   */
  resultOf(code) {
    return this.demands.accept?.includes(code) && !this.rulesOut(code) ? VALID : NOT_VALID;
  }

  /**
   * Reports whether a demand refuses a finding even if it is accepted.
   * @param {string} code
   */
  rulesOut(code) {
    return code === "erased" && Boolean(this.demands.complete);
  }

  isRefuted() {
    return REFUTATIONS.some((code) => this.has(code));
  }

  /** Reports whether a trust anchor confirms the receipt, whatever it records. */
  isProved() {
    return this.anchor !== "";
  }

  /** Reports whether the receipt is proved, and no finding objects to what it is compared with. */
  provesContent() {
    return this.isProved() && !this.findings.some(isObjection);
  }

  /** Returns the status, if there is one. People take "current" for success, so it stands only beside a proved record. */
  status() {
    const obsolete = OBSOLETE.find((code) => this.has(code));
    if (obsolete || !this.provesContent() || this.has("organisation_unproved") || this.has("subject_unproved")) return obsolete;
    return this.current && !["log_forked", "log_goes_on", "status_unknown"].some((code) => this.has(code)) ? "current" : "unknown";
  }
}
