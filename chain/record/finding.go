package record

import (
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/timestamp"
)

// A Finding is one fact that limits or contradicts a proof.
type Finding struct {
	Code   Code   `json:"code"`
	Result Result `json:"result" enum:"VALID,NOT VALID,NOT PROVED YET" doc:"that this finding alone would give; VALID for a warning"`
}

// Findings returns all findings, the deciding one first. Each code comes once, with its worst result.
// The list is empty, but not nil, for a plain VALID. Only a receipt that is damaged or forged ends the
// checks early.
func (v Verdict) Findings() []Finding {
	all := []Finding{}
	isPlain := v.Result == Valid && (v.Code == CodeValid || v.Code == "")
	if !isPlain && v.Result != "" { // a caller may have made the verdict, or changed only its result
		all = append(all, Finding{v.Code, v.Result})
	}
	if v.report == nil {
		return all
	}
	for _, f := range v.report.findings {
		if !slices.ContainsFunc(all, func(worse Finding) bool { return worse.Code == f.Code }) {
			all = append(all, f.Finding)
		}
	}
	return all
}

// scope says what a finding is about.
type scope string

const (
	ofReceipt scope = "receipt" // a receipt, and the file or text that it records directly
	ofItems   scope = "items"   // the items of an archive or a log
)

// findingKind is a row of the table of precedence.
type findingKind struct {
	Finding
	scope scope
}

type finding struct {
	findingKind
	detail any // heights, hashes, paths or an error, from which the words are made
}

// objects reports whether the finding denies that the user's content is on record.
func (f finding) objects() bool {
	_, adopted := f.detail.(*Verdict)
	return f.Result != Valid && (adopted || f.scope == ofItems || !slices.Contains(qualifications, f.Code))
}

// report is what the checks have established. They only add to it, and verdict derives the rest.
type report struct {
	Options
	findings []finding // by precedence

	receipt *chain.Receipt   // nil if there is none, or its parts do not fit together
	record  Record           // of the receipt
	token   *timestamp.Token // nil unless a time-stamp is checked
	items   *comparison      // nil unless a receipt file is checked
	adopted *Verdict         // on the receipt, if BatchOptions.VerifyReceipt has made or edited it

	rules     *chain.Rules // of Genesis or Node; nil without both
	foreign   *Node        // a node of another chain, whose answers do not count
	signed    bool         // the sender's signature is valid under rules
	certified bool         // the certificate of the last block is valid
	untrusted []chain.Hash // recoveries with which it would be valid

	predecessor *chain.Rules // the one of Predecessors that has taken the place of Genesis, or nil
	hint        *Node        // whose Predecessor would prove the receipt, or nil

	anchor       anchor
	date         time.Time // that the anchor proves, or zero
	organisation string    // that the receipt shows, once rules have checked it
	witnessed    *Witnessed
	name         *BatchName
	current      bool       // a node has established that neither the record nor its name has a successor
	continued    chain.Hash // a later transaction of the log, which the receipt file lacks

	issued Verdict // what verdict has returned, which shows whether a caller has edited it
}

// add notes a finding about the receipt.
func (r *report) add(result Result, code Code, detail any) {
	r.insert(finding{findingKind{Finding{code, result}, ofReceipt}, detail})
}

func (r *report) insert(f finding) {
	at := slices.IndexFunc(r.findings, func(other finding) bool { return other.rank() > f.rank() })
	if at < 0 {
		at = len(r.findings)
	}
	r.findings = slices.Insert(slices.Clip(r.findings), at, f)
}

// rank returns the place in the table of precedence. A caller's own code comes first for its result.
func (k findingKind) rank() int {
	if at := slices.Index(precedence, k); at >= 0 {
		return 2 * at
	}
	return 2*slices.IndexFunc(precedence, func(row findingKind) bool { return row.Result == k.Result }) - 1
}

func (r *report) has(code Code) bool {
	return slices.ContainsFunc(r.findings, func(f finding) bool { return f.Code == code })
}

// isRefuted reports whether the receipt is no evidence. A code that a caller has overruled does not count.
func (r *report) isRefuted() bool {
	return slices.ContainsFunc(r.findings, func(f finding) bool { return f.Result == NotValid && slices.Contains(refutations, f.Code) })
}

// isProved reports whether a trust anchor confirms the receipt, whatever it records.
func (r *report) isProved() bool { return r.anchor != unproved }

// provesContent reports whether the receipt is proved, and no finding objects to what it is compared with.
func (r *report) provesContent() bool {
	return r.isProved() && !slices.ContainsFunc(r.findings, finding.objects)
}

// provesFirstLines reports whether a log that goes on is proved up to its last receipt. That receipt
// must meet all demands, and nothing may contradict the log.
func (r *report) provesFirstLines() bool {
	return r.isProved() && !slices.ContainsFunc(r.findings, func(f finding) bool {
		return f.Result == NotValid || f.Result != Valid && f.scope == ofReceipt || f.Code == CodeAllErased
	})
}

// verdict is the only code that sets a result and its code.
func (r *report) verdict() Verdict {
	v := Verdict{Result: Valid, Code: CodeValid, Signed: r.signed, Receipt: r.receipt, Status: r.status(), Continued: r.continued, report: r}
	if len(r.findings) > 0 {
		v.Result, v.Code = r.findings[0].Result, r.findings[0].Code
	}
	v.Predecessor = r.predecessor
	if r.Node != nil {
		v.CutOff = r.Node.CutOff
	}
	if l := r.Lineage; l != nil && r.has(CodeLogForked) {
		v.Lineage.Fork, v.Lineage.ForkLine = l.Fork, l.ForkLine
	}
	if r.Lineage != nil {
		v.Lineage.RepeatedLine = r.Lineage.RepeatedLine
	}
	if r.provesContent() {
		v.Final = v.Result == Valid && r.certified && !r.date.IsZero()
		v.Organisation, v.Witnessed, v.Lineage.Name = r.organisation, r.witnessed, r.name
		if !r.has(CodeSubjectUnproved) {
			v.Date = r.date
		}
		if r.token != nil {
			v.Stamped = r.token.Time
		}
	}
	v.Summary, v.Basis, v.Notice = printable(r.summary(v.Status)), printable(r.basis()), printable(r.notice(v.Status))
	r.issued = v
	return v
}

// reportOf returns a copy of the report behind a verdict. If the caller has made or edited the
// verdict, the report takes the caller's word for it.
func reportOf(v Verdict, o Options) *report {
	if v.report != nil && v == v.report.issued {
		return new(*v.report)
	}
	r := &report{
		Options: o, adopted: &v, receipt: v.Receipt, signed: v.Signed, certified: v.Final, date: v.Date, organisation: v.Organisation,
		witnessed: v.Witnessed, name: v.Lineage.Name, current: v.Status == Current, continued: v.Continued,
		predecessor: v.Predecessor,
	}
	if r.Lineage = &v.Lineage; v.Result == Valid {
		r.anchor = byCaller
	}
	if v.Result == "" {
		r.add(NotProved, CodeNoTrust, &v)
	}
	for _, f := range v.Findings() {
		if v.Result == Valid && f.Result != Valid || v.Result == NotProved && f.Result == NotValid {
			continue // the caller has overruled it
		}
		r.add(f.Result, f.Code, &v)
	}
	return r
}
