package record

import (
	"fmt"
	"io"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Lineage is a node's word on where an archive or a log belongs (protocol §9.7).
type Lineage struct {
	// Name is nil if the sender has not named it, or not with Options.Subject.
	Name *BatchName `json:"name,omitzero"`
	// Fork is an earlier transaction that continues the log where this branch does, or zero.
	Fork     chain.Hash `json:"fork,omitzero"`
	ForkLine uint64     `json:"fork_line,omitzero"` // the first line of both branches
	// Err is why the search has not ended. Name and Fork may then be missing.
	Err error `json:"-"`
}

// BatchName is a record with a subject whose text is an archive, or the first batch of a log.
type BatchName struct {
	Subject   string     `json:"subject"`
	Number    int        `json:"number"` // among the issuer's names with this subject, from 1
	Of        int        `json:"of"`
	ID        chain.Hash `json:"id"`        // of the transaction
	Timestamp uint64     `json:"timestamp"` // of its block, Unix ms
	Standing  Standing   `json:"standing"`
}

// NamedBatch returns the archive, or the first batch of the log, to which a record gives its subject.
func (r Record) NamedBatch() (Batch, bool) {
	b, err := ParseBatch(r.Text)
	return b, err == nil && b.Previous == chain.Hash{} && r.Subject != "" && !r.Withdrawn
}

// lineage returns what a node of the receipt's chain has said, or nil.
func (v *verifier) lineage() *Lineage {
	if v.Node == nil || !v.isBatch() {
		return nil
	}
	return v.Options.Lineage
}

func (v *verifier) isLog() bool {
	b, _ := ParseBatch(v.Receipt.Transaction.Data) // zero after an error
	return b.Lines > 0
}

// demandsName reports whether only a name can meet Options.Subject.
func (v *verifier) demandsName() bool {
	return v.Subject != "" && v.isBatch() && v.Subject != SubjectOf(&v.Receipt.Transaction)
}

// addName adds the name of a valid batch, and applies Options.Subject.
func (v *verifier) addName() {
	l := v.lineage()
	want, _ := CleanSubject(v.Subject) // no record has a subject that it refuses
	switch {
	case l != nil && l.Name != nil && (!v.demandsName() || l.Name.Subject == want || l.Name.Subject == v.Subject):
		v.sayName(l.Name)
	case !v.demandsName():
	case l != nil && l.Err == nil:
		v.Basis = ""
		v.conclude(NotValid, CodeWrongSubject, "the record is not about %q", v.Subject)
		v.explain("%s has no record by which the same key gave it this name. To list what has the name, run lp2pnode history.", upperFirst(v.Node.Name))
	default:
		v.qualify(CodeSubjectUnproved, fmt.Sprintf("it is not proved that it has the name %q", v.Subject), true, NotProved)
		v.Date = time.Time{}
		if v.explain("Only a node that is up to date knows the name of an archive or a log."); l != nil {
			v.explain("Here %v.", l.Err)
		} else if v.Unanswered.Standing != nil {
			v.explain("Here %v.", v.Unanswered.Standing)
		}
	}
}

func upperFirst(s string) string {
	if s == "" || s[0] < 'a' || s[0] > 'z' {
		return s
	}
	return string(s[0]-'a'+'A') + s[1:]
}

func (v *verifier) sayName(n *BatchName) {
	kind := "version"
	if v.isLog() {
		kind = "log"
	}
	v.Verdict.Lineage.Name = n
	v.onRecord += fmt.Sprintf(", as %s %d of %d of %q, named on %s", kind, n.Number, n.Of, n.Subject, roundUp(n.Timestamp).Format(dateLayout))
	if v.explain("The name is the node's word, from transaction %s.", n.ID); v.isLog() {
		v.explain("A log that was rewritten from its first line shows as one more log with this name.")
	}
}

// standing returns what became of the record, or else of its name. The next log replaces no log.
func (v *verifier) standing() *Standing {
	own, n := v.Options.Standing, v.Verdict.Lineage.Name
	if own != nil && own.Status == Current && n != nil && (n.Standing.Status == Withdrawn || n.Standing.Status == Replaced && !v.isLog()) {
		return &n.Standing
	}
	return own
}

// howReplaced returns the clause for a replaced record. A later version of an archive may have the same files.
func (v *verifier) howReplaced(s *Standing) string {
	if s == v.Options.Standing {
		return "its issuer has replaced it"
	}
	if v.format == ItemProof {
		v.explain("The file may be unchanged in the later version: to prove that, extract it from the newest receipt file.")
	}
	return "the archive has a later version"
}

// addFork says whether the log has an earlier branch, and applies Options.Current.
func (v *verifier) addFork() {
	switch l := v.lineage(); {
	case l == nil || v.Result != Valid:
	case l.Fork != chain.Hash{}:
		v.Verdict.Lineage.Fork, v.Verdict.Lineage.ForkLine = l.Fork, l.ForkLine
		v.explain("Transaction %s continued the log at that line earlier. So this log was rewritten, or continued from an old copy of its receipt file.", l.Fork)
		v.qualify(CodeLogForked, fmt.Sprintf("its key had recorded other lines from line %d on", l.ForkLine), v.Options.Current, NotValid)
	case l.Err != nil && v.Status != Unknown && v.Unanswered.Continued == nil:
		v.explain("The search for its name and for other branches failed: %v.", l.Err)
		v.qualify(CodeStatusUnknown, "it is not known whether its issuer has recorded another version", v.Options.Current, NotProved)
	}
}

// FirstBatch reads up to the first batch, which a name has. It returns io.EOF if the file has none.
// Call it instead of Next.
func (r *BatchReader) FirstBatch() (first Batch, err error) {
	r.onLine = func([]byte) error {
		if len(r.waiting) == 0 {
			return nil
		}
		first = r.waiting[0]
		return io.EOF
	}
	for err == nil {
		_, err = r.Next()
	}
	if first != (Batch{}) {
		err = nil
	}
	return first, err
}
