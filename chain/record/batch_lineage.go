package record

import (
	"io"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Lineage is a node's word on where an archive or a log belongs (protocol §9.7).
type Lineage struct {
	// Name is nil if the sender has not named it, or not with Options.Subject. Without that
	// demand, it is a name that is withdrawn, or else one that is replaced, or else the first.
	Name *BatchName `json:"name,omitzero"`
	// Fork is an earlier transaction that continues the log where this branch does, or zero.
	Fork     chain.Hash `json:"fork,omitzero"`
	ForkLine uint64     `json:"fork_line,omitzero"` // the first line of both branches
	// RepeatedLine is the first line of the batch if the batch before has a shorter form of it, or 0.
	RepeatedLine uint64 `json:"-"`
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
func (r *report) lineage() *Lineage {
	if r.Node == nil || !r.isBatch() {
		return nil
	}
	return r.Lineage
}

func (r *report) isLog() bool {
	b, _ := ParseBatch(r.receipt.Transaction.Data) // zero after an error
	return b.Lines > 0
}

// demandsName reports whether only a name can meet Options.Subject.
func (r *report) demandsName() bool {
	return r.Subject != "" && r.isBatch() && r.Subject != SubjectOf(&r.receipt.Transaction)
}

// otherBatchName is the detail of CodeWrongSubject for an archive or a log.
type otherBatchName struct{}

// checkBatchName notes the name of a batch, and applies Options.Subject.
func (r *report) checkBatchName() {
	l := r.lineage()
	want, _ := CleanSubject(r.Subject) // no record has a subject that it refuses
	switch {
	case l != nil && l.Name != nil && (!r.demandsName() || l.Name.Subject == want || l.Name.Subject == r.Subject):
		r.name = l.Name
	case !r.demandsName():
	case l != nil && l.Err == nil:
		r.add(NotValid, CodeWrongSubject, otherBatchName{})
	case r.isProved():
		r.add(NotProved, CodeSubjectUnproved, nil)
	}
}

// checkFork notes an earlier branch of a log.
func (r *report) checkFork() {
	if l := r.lineage(); l != nil && l.Fork != (chain.Hash{}) {
		r.add(r.ResultOf(CodeLogForked), CodeLogForked, nil)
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
