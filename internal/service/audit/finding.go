package audit

import (
	"cmp"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// The codes that this package adds to those of package record.
const (
	// NOT VALID
	CodeNonceMissing  record.Code = "nonce_missing"  // the export lacks transactions of the key
	CodeNonceConflict record.Code = "nonce_conflict" // two receipts cannot both be in one chain

	// NOT PROVED YET
	CodeNoValidators record.Code = "no_validators" // the chain has no validators, so no receipt is final
	CodeNotFinal     record.Code = "not_final"     // a receipt has no certificate
	CodePeriodOpen   record.Code = "period_open"   // nothing shows that the evidence reaches an end of the period

	// VALID with a reservation
	CodeOtherSender record.Code = "other_sender" // the export also has receipts of other keys
)

// Span is a range of nonces. It includes both ends.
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

	Nonces *Span `json:"nonces,omitempty"`

	// Since and Until are the block times between which the fact lies, as far as they are known.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`

	err  error  // why something could not be read or asked
	said string // the summary of the verdict from which the finding was passed on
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
}

// findings is the list to which the checks add.
type findings []Finding

func (all *findings) add(result record.Result, code record.Code, f Finding) {
	f.Result, f.Code = result, code
	*all = append(*all, f)
}

// passOn adds the code of a verdict as a finding, unless it is one of the answered codes. about names
// what the verdict is about.
func (all *findings) passOn(v *record.BatchVerdict, about Finding, answered ...record.Code) {
	about.said = v.Summary
	if v.Code != record.CodeValid && !slices.Contains(answered, v.Code) {
		all.add(v.Result, v.Code, about)
	}
}

// precedence orders the findings that have the same result. The empty code stands for all codes that
// are not listed, which keep the order in which they were found.
var precedence = []record.Code{
	CodeNoValidators, record.CodeDamaged,
	"",
	CodeNonceConflict, CodeNonceMissing, CodeNotFinal, CodePeriodOpen, CodeOtherSender, record.CodeNodeSilent,
}

var severity = map[record.Result]int{record.NotValid: 0, record.NotProved: 1, record.Valid: 2}

func rank(code record.Code) int {
	if at := slices.Index(precedence, code); at >= 0 {
		return at
	}
	return slices.Index(precedence, "")
}

// decide is the only function that sets a result and a code. The worst result wins.
func decide(all findings) Verdict {
	v := Verdict{Result: record.Valid, Code: record.CodeValid, Findings: append([]Finding{}, all...)}
	slices.SortStableFunc(v.Findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(severity[a.Result], severity[b.Result]), cmp.Compare(rank(a.Code), rank(b.Code)))
	})
	if len(v.Findings) > 0 {
		v.Result, v.Code = v.Findings[0].Result, v.Findings[0].Code
	}
	return v
}
