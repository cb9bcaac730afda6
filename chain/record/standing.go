package record

import "github.com/lp2pnode/lp2pnode/chain"

// Status says whether a record still holds.
type Status string

// The statuses. The next record of the same issuer about the same subject decides.
const (
	Current   Status = "current"   // there is none
	Replaced  Status = "replaced"  // it is a file or a text
	Withdrawn Status = "withdrawn" // it is a withdrawal
	Stolen    Status = "stolen"    // whatever came later: the organisation has reported the key as stolen for that time
	Unknown   Status = "unknown"   // no node has said
)

// Standing is a node's word on what the issuer of a record has recorded since, about its subject.
type Standing struct {
	Status    Status     `json:"status" enum:"current,replaced,withdrawn,stolen" doc:"by the successor; current if there is none; stolen if its key was reported stolen for that time"`
	Successor *Successor `json:"successor,omitempty" doc:"the next record of the issuer about the subject"`
	Latest    *Successor `json:"latest,omitempty" doc:"the last one, which may be the successor"`

	StolenSince uint64 `json:"stolen_since,omitzero" doc:"with the status stolen, the height from which the key counts as stolen"`
}

// Successor is a later record of the same issuer about the same subject.
type Successor struct {
	ID         chain.Hash `json:"id" doc:"of the transaction"`
	Height     uint64     `json:"height" doc:"of its block"`
	Timestamp  uint64     `json:"timestamp" doc:"of its block, Unix ms"`
	Settled    bool       `json:"settled" doc:"its block is final, or has 6 confirmations on a chain without validators"`
	Withdrawal bool       `json:"withdrawal,omitempty"`
}

// succession is the detail of CodeWithdrawn and CodeReplaced.
type succession struct {
	*Standing
	ofName bool // it is that of the batch's name, and not of the record itself
}

// Details of CodeStatusUnknown. A nil detail means that the status of the record itself is unknown.
type (
	unknownLineage struct{ why error }
	unknownEnd     struct{ why error }
	unknownLine    struct{ why error }
)

// checkStanding notes what became of the record and of its name, and applies Options.Current.
func (r *report) checkStanding() {
	own, before := r.Standing, len(r.findings)
	if own != nil && own.Status == Stolen {
		r.add(r.ResultOf(CodeStolen), CodeStolen, own)
	}
	if own != nil {
		r.checkSuccession(succession{own, false})
	}
	if r.name != nil {
		r.checkSuccession(succession{&r.name.Standing, true})
	}
	obsolete := len(r.findings) > before
	ownIsCurrent := own != nil && own.Status == Current
	switch l := r.lineage(); {
	case !r.isProved():
	case l != nil && l.Err != nil && (ownIsCurrent || obsolete):
		r.add(r.unlessCurrent(NotProved), CodeStatusUnknown, unknownLineage{l.Err})
	case obsolete:
	case ownIsCurrent && (l != nil || !r.isBatch()):
		r.current = true
	case r.Current:
		r.add(NotProved, CodeStatusUnknown, nil)
	}
}

func (r *report) checkSuccession(s succession) {
	stolen := s.Status == Stolen && !s.ofName // which says nothing about the successor
	switch {
	case s.Successor == nil:
	case s.Status == Withdrawn || stolen && s.Successor.Withdrawal:
		r.add(r.unlessCurrent(NotValid), CodeWithdrawn, s)
	case s.ofName && r.isLog(): // the next log replaces no log
	case s.Status == Replaced || stolen:
		r.add(r.unlessCurrent(NotValid), CodeReplaced, s)
	}
}

// checkEndOfLedger warns that the status which a node has given can never change, whatever has happened since.
func (r *report) checkEndOfLedger() {
	if r.isProved() && r.Standing != nil && r.Node != nil && !r.Node.Ended.IsZero() {
		r.add(Valid, CodeLedgerEnded, nil)
	}
}

// unlessCurrent returns the result of a reservation that Options.Current turns into a failure.
func (r *report) unlessCurrent(failure Result) Result {
	if r.Current {
		return failure
	}
	return Valid
}

// status returns what the verdict says about the status. Programs may take Current for success, so
// it stands only beside a record that is proved, and beside no finding that Options.Current would refuse.
func (r *report) status() Status {
	switch {
	case r.adopted != nil && (r.provesContent() || r.adopted.Status != Current && r.adopted.Status != Unknown):
		return r.adopted.Status
	case r.has(CodeStolen):
		return Stolen
	case r.has(CodeWithdrawn):
		return Withdrawn
	case r.has(CodeReplaced):
		return Replaced
	case !r.provesContent() || r.has(CodeOrganisationUnproved) || r.has(CodeSubjectUnproved):
		return ""
	case r.current && !r.has(CodeLogForked) && !r.has(CodeLogGoesOn) && !r.has(CodeStatusUnknown):
		return Current
	}
	return Unknown
}

// LaterBatch is a batch that a node has after that of a receipt.
type LaterBatch struct {
	ID    chain.Hash // of its transaction
	Batch Batch
}

// LaterNeeded returns how many batches of Later can change the verdict. It is meant for the options
// that BatchOptions.VerifyReceipt gets: each batch of the receipt file that still waits for its
// receipt is compared with the node's, and one more shows that the log goes on.
func (o Options) LaterNeeded() int { return len(o.waiting) + 1 }

// checkEndOfLog notes a later batch that the receipt file lacks, and applies Options.Current.
func (r *report) checkEndOfLog() {
	if r.line > 0 {
		r.checkEndOfLine()
	}
	if r.format != Log {
		return
	}
	if r.continued = r.firstUnknownBatch(); r.continued != (chain.Hash{}) {
		r.add(r.unlessCurrent(NotValid), CodeLogGoesOn, nil)
	} else if r.Unanswered.Continued != nil {
		r.add(r.unlessCurrent(NotProved), CodeStatusUnknown, unknownEnd{r.Unanswered.Continued})
	}
}

// checkEndOfLine notes whether the next batch records the line of a proof again. It can do that only
// with the last line of a batch. Without Standing, the status already says that no node has answered.
func (r *report) checkEndOfLine() {
	switch b, _ := ParseBatch(r.receipt.Transaction.Data); { // zero after an error
	case len(r.Later) > 0 && r.Later[0].Batch.After+1 == r.line:
		r.add(Valid, CodeLineExtended, r.Later[0].ID)
	case r.line == b.After+b.Lines && r.Standing != nil && r.Unanswered.Continued != nil:
		r.add(r.unlessCurrent(NotProved), CodeStatusUnknown, unknownLine{r.Unanswered.Continued})
	}
}

// firstUnknownBatch returns the first later transaction whose batch the receipt file lacks, or zero.
func (r *report) firstUnknownBatch() (none chain.Hash) {
	for i, later := range r.Later {
		if i == len(r.waiting) || later.Batch != r.waiting[i] {
			return later.ID
		}
	}
	if len(r.waiting) == 0 {
		return r.Continued
	}
	return none
}
