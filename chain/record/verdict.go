package record

import (
	"cmp"
	"fmt"
	"slices"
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
	// Trust is the hash of a block to which the receipt must lead. No certificate overrules it, so it
	// also protects against the keys of former validators.
	Trust *chain.Hash
	// Node is the answer of a node that you trust. A node of another chain than Genesis is ignored.
	Node *Node
	// Recoveries are the hashes of the recoveries of validators that you trust (protocol §12.9).
	Recoveries []chain.Hash
	// Standing is a node's word on what became of the record. It changes no Result without Current.
	Standing *Standing
	// Lineage is a node's word on the name of an archive or a log, and on its forks. It needs Node.
	Lineage *Lineage
	// Continued is a node's word on a log: the transaction of the batch after the receipt's, or zero.
	Continued chain.Hash
	// Policy is the text of a policy of witnesses (protocol §9.6). If it is not nil, the last block of
	// the receipt must also be in a checkpoint that meets it. Never take it from the receipt's sender.
	Policy []byte
	// TLogProof is the tlog-proof of that block, from anybody. It is ignored without Policy.
	TLogProof []byte
	// TimeStamp, if not nil, must be on record, and File or Text must be what it is for. If the
	// receipt is nil, Verify takes the one that the time-stamp carries.
	TimeStamp *TimeStamp
	// Unanswered says why Node, Standing, Continued or TLogProof is missing, although you have asked.
	Unanswered Unanswered

	// Current demands that the issuer has neither replaced nor withdrawn the record, nor reported
	// its key as stolen for that time, and that a log is not Continued.
	Current bool
	// Complete demands that no item of an archive or a log is erased.
	Complete bool
	// Organisation is the name for which the sender must have written. It needs Genesis or Node.
	Organisation string

	From     chain.Address // who must have signed the record
	Subject  string        // what the record must be about, as [SubjectOf] gives it; or the name of an archive or a log
	FileName string        // the name that the file must have on record; in an archive, its path
	File     *File         // what must be on record; the verdict says if its Name is not the recorded one
	Text     string        // instead of File: the text, or the line in the proof of one line, that must be on record
	Name     string        // of the receipt, for messages

	format   Format // of the receipt file that has the receipt; empty for a single receipt
	wholeLog bool   // the receipt is that of the last line of a log
}

// Node is what a node knows about the two blocks of a receipt. [ParseReceipt] gives the heights to
// ask for. On a chain without validators, a block with 6 confirmations counts as final.
type Node struct {
	Name    string       // for messages, such as "the node at http://127.0.0.1:9471"
	Genesis *chain.Rules // of its chain; required
	Block   chain.Hash   // of its best chain at the height of Receipt.Tip; zero if it has none
	Final   bool         // Block is final

	RecordBlock chain.Hash // of its best chain at the height of Receipt.Header; zero if it has none
	RecordFinal bool       // RecordBlock is final

	Behind  bool // it may lack the latest blocks
	Assumed bool // the receipt need not be of its chain; the node is then ignored
}

// Unanswered has the errors of questions to a node, and that of reading the checkpoints.
type Unanswered struct{ Node, Standing, Continued, Checkpoints error }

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

	Witnessed *Witnessed // nil unless the record is proved under Options.Policy
	Stamped   time.Time  // what a proved Options.TimeStamp says; only Date is proved

	Status    Status     // whether the record still holds; empty if the receipt does not prove it
	Notice    string     // the same for people
	Continued chain.Hash // the transaction of a later batch of the log, or zero
	Lineage   Lineage    // the name of an archive or a log, and an earlier branch

	Receipt *chain.Receipt // nil if its parts do not fit together

	onRecord string // the predicate of a proved record: "on record by …", with its reservations
}

// String returns the first line of the verdict.
func (v Verdict) String() string { return string(v.Result) + ": " + v.Summary }

func (v Verdict) printable() Verdict {
	v.Summary, v.Basis, v.Notice = printable(v.Summary), printable(v.Basis), printable(v.Notice)
	return v
}

// reserve notes a reservation about a proved record.
func (v *Verdict) reserve(code Code) {
	if at := slices.Index(reservations, v.Code); v.Result == Valid && (at < 0 || slices.Index(reservations, code) < at) {
		v.Code = code
	}
}

// sayProved writes the summary of a proved record.
func (v *Verdict) sayProved(what, except string, compared bool) {
	v.Summary = what + " was " + cmp.Or(v.onRecord, "on record") + except
	if !compared && v.Result == Valid {
		v.Summary += "; no file was compared"
		v.reserve(CodeNotCompared)
	}
}

// explain adds sentences to the basis.
func (v *Verdict) explain(format string, args ...any) {
	if v.Basis != "" {
		v.Basis += " "
	}
	v.Basis += fmt.Sprintf(format, args...)
}

// Verify returns the verdict on a receipt in any JSON layout. It asks nobody: all facts are in o.
// Package api/client/job gathers them from a node, and takes every kind of receipt.
func Verify(receipt []byte, o Options) Verdict {
	if o.TimeStamp != nil {
		return verifyTimeStamp(receipt, o).printable()
	}
	v := &verifier{Options: o}
	if !v.decode(receipt) {
		return v.printable()
	}
	foreign := v.chooseChain()
	if v.checkContent() && v.checkName() && v.checkSubject() && v.checkSender() && v.checkOrganisation() && v.checkCertificate() && v.checkDate() {
		if v.Policy != nil {
			v.decideWithPolicy()
		} else {
			v.decide()
		}
	}
	if v.Result != NotValid && v.needsReceiptFile() {
		v.askForReceiptFile()
	}
	for _, add := range []func(){v.addOrganisation, v.addWitnesses, v.addStanding, v.addEndOfLog} {
		if v.Result == Valid {
			add()
		}
	}
	v.explainNode(foreign)
	if v.onRecord != "" {
		if v.isRenamed() && v.FileName == "" {
			v.reserve(CodeOtherName)
		}
		v.sayProved(v.subject(), "", v.File != nil || v.Text != "" || v.format != "" || !v.recordsFiles())
	}
	return v.printable()
}

// verifier builds a verdict. A step that returns false has set the result.
type verifier struct {
	Options
	Verdict
	record    Record       // of the receipt
	rules     *chain.Rules // of Genesis or Node; nil without both
	name      string       // the organisation that the receipt shows, once rules have checked it
	certified bool         // the certificate of the last block is valid
	untrusted []chain.Hash // recoveries with which it would be valid
}

// conclude sets a result that proves no record.
func (v *verifier) conclude(result Result, code Code, format string, args ...any) {
	v.Verdict = Verdict{Result: result, Code: code, Summary: fmt.Sprintf(format, args...), Basis: v.Basis, Signed: v.Signed, Receipt: v.Receipt}
}

// qualify adds a reservation to the first line of a proved record. If the user has demanded the
// opposite, failure is the result.
func (v *verifier) qualify(code Code, clause string, demanded bool, failure Result) {
	v.onRecord += ", but " + clause
	v.reserve(code)
	if demanded {
		v.Result, v.Code, v.Final = failure, code, false
	}
}

func (v *verifier) decode(raw []byte) bool {
	raw, err := canonicalReceipt(raw)
	if err != nil {
		v.conclude(NotValid, CodeDamaged, "%s is not a receipt, or a part of it is damaged", cmp.Or(v.Name, "this"))
		v.explain("The reason: %v. Pass the file that lp2pnode record --receipt wrote, and the recorded file with --file.", err)
		return false
	}
	r, err := chain.DecodeReceipt(raw)
	if err != nil {
		v.conclude(NotValid, CodeDamaged, "%s was changed or forged: its parts do not fit together", cmp.Or(v.Name, "the receipt"))
		v.explain("The reason: %v.", err)
		return false
	}
	r.Transaction = *chain.NewTransaction(r.Transaction) // with its id
	v.Receipt, v.record = r, Parse(r.Transaction.Data)
	return true
}

// chooseChain sets the rules, and checks the sender's signature with them. That also checks the
// chain, because a signature covers the genesis hash. It returns a node that it ignores.
func (v *verifier) chooseChain() (foreign *Node) {
	if v.rules = v.Genesis; v.rules == nil && v.Node != nil {
		v.rules = v.Node.Genesis
	}
	tx := v.Receipt.Transaction // a copy, which VerifyTransactions marks
	v.Signed = v.rules != nil && v.rules.VerifyTransactions([]*chain.Transaction{&tx}) == nil
	if v.Node == nil || v.Node.Genesis.Genesis().Hash == v.rules.Genesis().Hash && (v.Signed || !v.Node.Assumed) {
		return nil
	}
	foreign, v.rules = v.Node, v.Genesis
	v.Node, v.Options.Standing, v.Options.Continued = nil, nil, chain.Hash{}
	return foreign
}

func (v *verifier) checkSender() bool {
	switch from := v.Receipt.Transaction.From; {
	case v.From != "" && v.From != from:
		v.conclude(NotValid, CodeWrongSender, "the record is not from %s", v.From)
		v.explain("The receipt names %s as its sender.", from)
	case v.Signed || v.rules == nil:
		return true
	case v.Genesis == nil:
		v.conclude(NotValid, CodeUnsigned, "the chain of %s does not have the receipt's block %d", v.Node.Name, v.Receipt.Tip.Height)
		v.explain("The sender has not signed the record for chain %s. The receipt is forged, or the node belongs to another chain.", v.rules.Params.ChainID)
	default:
		v.conclude(NotValid, CodeUnsigned, "the sender has not signed the record for chain %s", v.rules.Params.ChainID)
		v.explain("The receipt is forged, or of another chain. Make sure that you gave the genesis file of the receipt's chain.")
	}
	return false
}

func (v *verifier) checkCertificate() bool {
	r := v.Receipt
	if v.rules == nil || r.Finality == nil {
		return true
	}
	err := v.rules.VerifyFinality(r, v.Recoveries...)
	if v.certified = err == nil; v.certified {
		return true
	}
	if all := r.Finality.Recoveries(); all != nil && v.rules.VerifyFinality(r, all...) == nil {
		v.untrusted = all
		return true
	}
	v.conclude(NotValid, CodeBadCertificate, "the receipt does not prove that chain %s has its block %d", v.rules.Params.ChainID, r.Tip.Height)
	v.explain("The reason: %v. Ask for a new receipt.", err)
	return false
}
