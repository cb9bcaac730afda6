package record

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Result is how a verdict begins.
type Result string

// The results. Only Valid proves a record.
const (
	Valid     Result = "VALID"
	NotValid  Result = "NOT VALID"      // the receipt contradicts itself or the options
	NotProved Result = "NOT PROVED YET" // nothing that you trust confirms or contradicts it
)

// Options are what you trust, and what you demand of a record. Each one is optional, but no
// receipt is valid without Genesis, Trust, Node or Policy.
type Options struct {
	// Genesis is the chain for which the sender must have signed. If the chain has validators,
	// their certificate in a receipt proves the record and its date.
	Genesis *chain.Rules
	// Predecessors are earlier ledgers that you trust as you would Genesis. If the sender has signed for one of them,
	// that one takes the place of Genesis, and a proved record has the warning CodePredecessor.
	Predecessors []*chain.Rules
	// Trust is the hash of a block to which the receipt must lead. No certificate overrules it, so it
	// also protects against the keys of former validators.
	Trust *chain.Hash
	// Node is the answer of a node that you trust. A node of another chain than Genesis is ignored.
	Node *Node
	// Recoveries are the hashes of the recoveries of validators that you trust (protocol §12.9).
	Recoveries []chain.Hash
	// Adopted is a node's word on its own recoveries. If one of them is not among Recoveries, the result is
	// at best NotProved.
	Adopted []chain.Hash
	// Standing is a node's word on what became of the record. Without Current, only Stolen changes the Result.
	Standing *Standing
	// Lineage is a node's word on the name of an archive or a log, and on its forks. It needs Node.
	// Without it, the status of an archive or a log is never Current.
	Lineage *Lineage
	// Continued is a node's word on a log: the transaction of the batch after the receipt's, or zero.
	Continued chain.Hash
	// Later are the batches that the node has after the receipt's, in their order and beginning with
	// Continued. [Options.LaterNeeded] says how many are worth asking for.
	Later []LaterBatch
	// Policy is the text of a policy of witnesses (protocol §9.6). If it is not nil, the last block of
	// the receipt must also be in a checkpoint that meets it. Never take it from the receipt's sender.
	Policy []byte
	// TLogProof is the tlog-proof of that block, from anybody. It is ignored without Policy.
	TLogProof []byte
	// TimeStamp, if not nil, must be on record, and File or Text must be what it is for. If the
	// receipt is nil, Verify takes the one that the time-stamp carries.
	TimeStamp *TimeStamp
	// Unanswered says why Node, Standing, Continued or TLogProof is missing, although you have asked.
	// With an error for Node, the result is at best NotProved.
	Unanswered Unanswered

	// Current demands that the issuer has neither replaced nor withdrawn the record, nor reported
	// its key as stolen for that time, and that a log is not Continued.
	Current bool
	// Complete demands that no item of an archive or a log is erased.
	Complete bool
	// Accept has those of the [Acceptable] codes whose reason you know. Such a finding is a warning, and
	// otherwise it is NotValid. Current and Complete overrule Accept, and other codes have no effect.
	Accept []Code
	// Organisation is the name for which the sender must have written. It needs Genesis or Node.
	Organisation string

	From     chain.Address // who must have signed the record
	Subject  string        // what the record must be about, as [SubjectOf] gives it; or the name of an archive or a log
	FileName string        // the name that the file must have on record; in an archive, its path
	File     *File         // what must be on record; the verdict says if its Name is not the recorded one
	Text     string        // instead of File: the text, or the line in the proof of one line, that must be on record
	Name     string        // of the receipt, for messages

	format  Format  // of the receipt file that has the receipt; empty for a single receipt
	waiting []Batch // the batches of a log's receipt file that follow the receipt
	line    uint64  // the number of the line in the proof of one line
}

// Node is what a node knows about the two blocks of a receipt. [ParseReceipt] gives the heights to
// ask for. On a chain without validators, a block with 6 confirmations counts as final, and the node proves
// no record that has fewer.
type Node struct {
	Name    string       // for messages, such as "the node at http://127.0.0.1:9471"
	Genesis *chain.Rules // of its chain; required
	Block   chain.Hash   // of its best chain at the height of Receipt.Tip; zero if it has none
	Final   bool         // Block is final

	RecordBlock chain.Hash // of its best chain at the height of Receipt.Header; zero if it has none
	RecordFinal bool       // RecordBlock is final

	// If Block is not the receipt's, these say where the node has the receipt's transaction.
	Included uint64 // the height of its block on the best chain, or 0
	Pending  bool   // it is in the mempool

	CutOff  string // why the node is cut off from its network, or ""
	Behind  bool   // it may lack the latest blocks
	Assumed bool   // the receipt need not be of its chain; the node is then ignored

	Ended time.Time // of the last block if its ledger has ended, and otherwise zero

	// Predecessor is an earlier ledger that the node names, and for which the sender has signed, or nil. It gives
	// the verdict a hint, and proves nothing.
	Predecessor *chain.Rules
}

// Unanswered has the errors of questions to a node, and that of reading the checkpoints.
type Unanswered struct{ Node, Standing, Continued, Checkpoints error }

// DeniedError marks Unanswered.Node as the refusal of a missing or wrong token or password.
type DeniedError struct{ Err error }

func (e DeniedError) Error() string { return e.Err.Error() }
func (e DeniedError) Unwrap() error { return e.Err }

// Verdict says what a receipt proves. Summary and Basis are for people, and their words may change.
type Verdict struct {
	Result  Result
	Code    Code   // why; only CodeValid is a VALID without reservation
	Summary string // what is proved, or why not
	Basis   string // what the result depends on, or what to do

	Date   time.Time // by which the record existed; zero if that is not proved
	Final  bool      // the receipt is valid, and proves that validators made its last block final
	Signed bool      // the signature of the sender was checked, and is valid for the chain

	Organisation string // for which the sender wrote; empty if that is not proved

	Predecessor *chain.Rules // the one of Options.Predecessors against which the receipt was checked, or nil

	Witnessed *Witnessed // nil unless the record is proved under Options.Policy
	Stamped   time.Time  // what a proved Options.TimeStamp says; only Date is proved

	Status    Status     // whether the record still holds; Current and Unknown only if the receipt proves it
	Notice    string     // the same for people
	Continued chain.Hash // the transaction of a later batch of the log, or zero
	Lineage   Lineage    // the name of an archive or a log, and an earlier branch

	CutOff string // why the node on whose word the verdict rests is cut off, or ""

	Receipt *chain.Receipt // nil if its parts do not fit together

	report *report // from which the fields were derived; a pointer keeps the type comparable
}

// String returns the first line of the verdict.
func (v Verdict) String() string { return string(v.Result) + ": " + v.Summary }

// Verify returns the verdict on a receipt in any JSON layout. It asks nobody: all facts are in o.
// Package api/client/job gathers them from a node, and takes every kind of receipt.
func Verify(receipt []byte, o Options) Verdict {
	r := &report{Options: o}
	if o.TimeStamp != nil {
		r.checkTimeStamp(receipt)
	} else if r.decode(receipt) {
		r.checkContent()
		r.checkReceipt()
	}
	return r.verdict()
}

// checkReceipt runs all checks but those of the content. They end only when the receipt is refuted,
// because nothing that it says has a meaning then.
func (r *report) checkReceipt() {
	r.choosePredecessor()
	r.chooseChain()
	for _, check := range []func(){
		r.checkSubject, r.checkSender, r.checkOrganisation, r.checkCertificate, r.checkDate, r.checkTrust,
		r.checkOrganisationProved, r.checkBatchName, r.checkStanding, r.checkFork, r.checkEndOfLog, r.checkNodeAnswered,
		r.checkPredecessor, r.checkEndOfLedger,
	} {
		if check(); r.isRefuted() {
			return
		}
	}
}

// decode reports whether the parts of a receipt fit together.
func (r *report) decode(raw []byte) bool {
	raw, err := canonicalReceipt(raw)
	if err != nil {
		r.add(NotValid, CodeDamaged, noReceipt{err})
		return false
	}
	receipt, err := chain.DecodeReceiptOfAnyVersion(raw)
	if err != nil {
		r.add(NotValid, CodeDamaged, brokenReceipt{err})
		return false
	}
	if receipt.Version() > chain.Version {
		r.add(NotProved, CodeCannotCheck, laterVersion{})
	}
	receipt.Transaction = *chain.NewTransaction(receipt.Transaction) // with its id
	r.receipt, r.record = receipt, Parse(receipt.Transaction.Data)
	return true
}

// laterVersion is a detail of CodeCannotCheck. The other checks go on, so a forgery stays NotValid.
type laterVersion struct{}

// Details of CodeDamaged.
type (
	noReceipt     struct{ why error }
	brokenReceipt struct{ why error }
)

// chooseChain sets the rules, and checks the sender's signature with them. That also checks the
// chain, because a signature covers the genesis hash. It sets aside a node of another chain.
func (r *report) chooseChain() {
	if r.rules = r.Genesis; r.rules == nil && r.Node != nil {
		r.rules = r.Node.Genesis
	}
	tx := r.receipt.Transaction // a copy, which VerifyTransactions marks
	r.signed = r.rules != nil && r.rules.VerifyTransactions([]*chain.Transaction{&tx}) == nil
	r.findHint()
	if r.Node == nil {
		return
	}
	mayBeForeign := r.Node.Assumed || r.hint != nil
	if r.Node.Genesis.Genesis().Hash == r.rules.Genesis().Hash && (r.signed || !mayBeForeign) {
		return
	}
	r.foreign, r.rules = r.Node, r.Genesis
	r.Node, r.Standing, r.Continued, r.Later = nil, nil, chain.Hash{}, nil
}

func (r *report) checkSender() {
	if r.From != "" && r.From != r.receipt.Transaction.From {
		r.add(NotValid, CodeWrongSender, r.From)
	}
	if r.rules != nil && !r.signed {
		r.add(NotValid, CodeUnsigned, nil)
	}
}

func (r *report) checkCertificate() {
	if r.rules == nil || r.receipt.Finality == nil {
		return
	}
	err := r.rules.VerifyFinality(r.receipt, r.Recoveries...)
	if r.certified = err == nil; r.certified {
		return
	}
	if all := r.receipt.Finality.Recoveries(); all != nil && r.rules.VerifyFinality(r.receipt, all...) == nil {
		r.untrusted = all
		return
	}
	r.add(NotValid, CodeBadCertificate, err)
}
