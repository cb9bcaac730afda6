package audit

import (
	"cmp"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// The codes that this package adds to those of package record.
const (
	// NOT VALID
	CodeNonceMissing  record.Code = "nonce_missing"  // the export lacks transactions of the key
	CodeNonceConflict record.Code = "nonce_conflict" // two receipts cannot both be in one chain
	CodeLogMissing    record.Code = "log_missing"    // a log of the series, or its receipt file, is not there
	CodeLogCut        record.Code = "log_cut"        // a receipt file lacks the batch with which its log has ended

	// NOT PROVED YET
	CodeNoValidators record.Code = "no_validators" // the chain has no validators, so no receipt is final
	CodeNotFinal     record.Code = "not_final"     // a receipt has no certificate
	CodePeriodOpen   record.Code = "period_open"   // nothing shows that the evidence reaches an end of the period

	CodeBegunInPeriod record.Code = "begun_in_period" // the first log of the series began after the period did
	CodeStartUnproved record.Code = "start_unproved"  // nothing proves which log a log follows
	CodeEndUnproved   record.Code = "end_unproved"    // nothing proves that a log was rotated
	CodeNoSuccessor   record.Code = "no_successor"    // a log has ended, and the next one has no start
	CodeLogUnrecorded record.Code = "log_unrecorded"  // a file is named like the logs, and no receipt file has its lines

	// VALID with a reservation
	CodeOtherSender record.Code = "other_sender" // there are also receipts of other keys
	CodeOtherSeries record.Code = "other_series" // the node has a log with the name, which is later or of another key, and which no start links to the series

	CodeLogContinued record.Code = "log_continued" // a log got lines after its end; NOT PROVED YET until they are recorded
	CodeLogMisnamed  record.Code = "log_misnamed"  // the names of two files contradict the signed order
	CodeLogAmbiguous record.Code = "log_ambiguous" // one of several identical logs has no file, and it may be one of the period; NOT PROVED YET if the other is later

	CodeLateLinesUnchecked record.Code = "late_lines_unchecked" // a receipt file that would show the removal of late lines is not there
	CodeLogUnordered       record.Code = "log_unordered"        // the names of two files have no order, so a swap would not show
	CodeOtherFile          record.Code = "other_file"           // a file has the content of no recorded log
	CodeKeyGoesOn          record.Code = "key_goes_on"          // the node has later transactions of the key
	CodeKeyBeganEarlier    record.Code = "key_began_earlier"    // the key has sent transactions before the export

	// VALID with a reservation, or NOT PROVED YET if the series has to be current
	CodeUnaccounted record.Code = "batches_unaccounted" // the node has batches that are neither held nor shown to be of another series
)

// Span is a range of nonces, logs or lines. It includes both ends.
type Span struct {
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

// Finding is one fact that limits or contradicts the claim that nothing is missing.
type Finding struct {
	Code   record.Code   `json:"code"`
	Result record.Result `json:"result"` // Valid for a reservation
	Text   string        `json:"text"`   // the fact for people; its words may change

	Receipt string `json:"receipt,omitempty"` // the file with the evidence
	Other   string `json:"other,omitempty"`   // the file that Receipt does not fit

	File string `json:"file,omitempty"` // the log that the finding is about

	// From and Transaction name a log that only the node has, by its key and its first record in the period.
	From        chain.Address `json:"from,omitempty"`
	Transaction chain.Hash    `json:"transaction,omitzero"`

	Batches     int    `json:"batches,omitzero"`      // of that log, which are not held
	StolenSince uint64 `json:"stolen_since,omitzero"` // the height from which the key of these batches is declared stolen

	Nonces *Span `json:"nonces,omitempty"`
	Logs   *Span `json:"logs,omitempty"`  // by their numbers in the series
	Lines  *Span `json:"lines,omitempty"` // of File, or without it of Receipt

	// Since and Until are the block times between which the fact lies, as far as they are known.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`

	err  error  // why something could not be read or asked
	said string // the words of the verdict from which the finding was passed on

	standsIn bool      // File is in the place of the log, but is not proved to have its lines
	ended    time.Time // of a log that has lines without a receipt; zero while it runs

	ledgerEnded time.Time // with CodeLedgerEnded

	isUnsettled bool // the blocks of the batches may still be reverted
	isUnplaced  bool // nothing joins the batches to the series, and nothing sets them apart
}

// StandsIn reports whether File is in the place of a log that would otherwise count as removed by retention.
func (f Finding) StandsIn() bool { return f.standsIn && f.Code == CodeLogUnrecorded }

// IsAfterEnd reports whether the finding is about lines without a receipt in a log that has ended.
func (f Finding) IsAfterEnd() bool {
	return !f.ended.IsZero() && (f.Code == record.CodeLogGrown || f.Code == record.CodeNoReceiptYet)
}

// IsPassedOn reports whether the finding comes from the verdict on one receipt. Thousands
// of receipts may have the same one, for example if the genesis file is missing.
func (f Finding) IsPassedOn() bool { return f.said != "" }

// Verdict is the answer of a check. Summary and Basis are for people, and may change.
type Verdict struct {
	Result   record.Result `json:"result"`
	Code     record.Code   `json:"code"` // of the first finding, or valid
	Summary  string        `json:"summary"`
	Basis    string        `json:"basis"`
	Findings []Finding     `json:"findings"` // the deciding one first

	Recoveries []chain.Hash `json:"recoveries,omitempty"` // of the node, which the user has not named
}

// findings is the list to which the checks add.
type findings []Finding

func (all *findings) add(result record.Result, code record.Code, f Finding) {
	f.Result, f.Code = result, code
	*all = append(*all, f)
}

// passOn adds the findings of a verdict, except those with one of the answered codes. about names what
// the verdict is about.
func (all *findings) passOn(v *record.BatchVerdict, about Finding, answered ...record.Code) {
	for _, f := range v.Findings() {
		if about.said = v.Summary; f.Code != v.Code {
			about.said = describeFurther(f.Code)
		}
		if !slices.Contains(answered, f.Code) && f.Code != record.CodeLedgerEnded { // ledgerEnd says that once
			all.add(f.Result, f.Code, about)
		}
	}
}

// precedence orders the findings that have the same result. The empty code stands for all codes that
// are not listed, which keep the order in which they were found.
var precedence = []record.Code{
	CodeNoValidators, record.CodeDamaged,
	CodeBegunInPeriod, // Monitors put up with codes such as log_grown, which must not hide it.
	"",
	CodeNonceConflict, CodeNonceMissing, CodeLogCut, CodeLogMissing,
	CodeNotFinal, CodeStartUnproved, CodeEndUnproved, CodeNoSuccessor, CodeLogUnrecorded, CodePeriodOpen,
	CodeLogMisnamed, CodeLogContinued, CodeLogAmbiguous, CodeOtherSender, CodeOtherSeries, record.CodeNotCompared, record.CodeNodeSilent, CodeUnaccounted,
	record.CodeLedgerEnded, CodeLateLinesUnchecked, CodeKeyGoesOn, CodeKeyBeganEarlier, CodeOtherFile, CodeLogUnordered, record.CodeExcluded,
}

var severity = map[record.Result]int{record.NotValid: 0, record.NotProved: 1, record.Valid: 2}

func (f Finding) rank() int {
	if f.Result == record.NotValid && slices.Contains(record.Acceptable(), f.Code) { // The code must not hide what nobody can accept.
		return len(precedence)
	}
	if f.Result == record.NotProved && f.Code == record.CodeNodeSilent { // Monitors put up with codes such as log_grown, which must not hide it.
		return slices.Index(precedence, record.CodeDamaged)
	}
	if at := slices.Index(precedence, f.Code); at >= 0 {
		return at
	}
	return slices.Index(precedence, "")
}

// decide is the only function that sets a result and a code. The worst result wins.
func decide(all findings) Verdict {
	v := Verdict{Result: record.Valid, Code: record.CodeValid, Findings: append([]Finding{}, all...)}
	slices.SortStableFunc(v.Findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(severity[a.Result], severity[b.Result]), cmp.Compare(a.rank(), b.rank()))
	})
	if len(v.Findings) > 0 {
		v.Result, v.Code = v.Findings[0].Result, v.Findings[0].Code
	}
	return v
}
