package record

import (
	"cmp"
	"fmt"
	"strconv"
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
// receipt is valid without Genesis, Trust or Node.
type Options struct {
	// Genesis is the chain for which the sender must have signed. If the chain has validators,
	// their certificate in a receipt proves the record and its date.
	Genesis *chain.Rules
	// Trust is the hash of a block to which the receipt must lead. Nothing overrules it, so it
	// also protects against the keys of former validators.
	Trust *chain.Hash
	// Node is the answer of a node that you trust. A node of another chain than Genesis is ignored.
	Node *Node
	// Recoveries are the hashes of the recoveries of validators that you trust (protocol §12.9).
	Recoveries []chain.Hash
	// Standing is a node's word on what became of the record. It changes no Result without Current.
	Standing *Standing
	// Current demands that the issuer has neither replaced nor withdrawn the record, nor reported
	// its key as stolen for that time.
	Current bool

	// Organisation is the name for which the sender must have written. It needs Genesis or Node.
	Organisation string

	From chain.Address // who must have signed the record
	File *File         // what must be on record; its Name is only for messages
	Name string        // of the receipt, for messages
}

// Node is what a node knows about the last block of a receipt. [ParseReceipt] gives the height
// to ask for.
type Node struct {
	Name    string       // for messages, such as "the node at http://127.0.0.1:9471"
	Genesis *chain.Rules // of its chain; required
	Block   chain.Hash   // of its best chain at the height of Receipt.Tip; zero if it has none
	Final   bool         // Block is final
}

// Verdict says what a receipt proves. Summary and Basis are for people, and their words may change.
type Verdict struct {
	Result  Result
	Summary string // what is proved, or why not
	Basis   string // what the result depends on, or what to do

	Date   time.Time // by which the record existed; zero if that is not proved
	Final  bool      // the receipt is valid, and proves that validators made its last block final
	Signed bool      // the signature of the sender was checked, and is valid for the chain

	Organisation string // for which the sender wrote; empty if that is not proved

	Status Status // whether the record still holds; empty if the receipt does not prove it
	Notice string // the same for people

	Receipt *chain.Receipt // nil if its parts do not fit together
}

// String returns the first line of the verdict.
func (v Verdict) String() string { return string(v.Result) + ": " + v.Summary }

// Verify returns the verdict on a receipt in any JSON layout.
func Verify(receipt []byte, o Options) Verdict {
	v := &verifier{Options: o, rules: o.Genesis}
	foreign := o.Node != nil && o.Genesis != nil && o.Node.Genesis.Genesis().Hash != o.Genesis.Genesis().Hash
	if foreign {
		v.Node, v.Options.Standing = nil, nil
	} else if o.Node != nil {
		v.rules = o.Node.Genesis
	}
	if v.decode(receipt) && v.checkFile() && v.checkSender() && v.checkOrganisation() && v.checkCertificate() {
		v.decide()
	}
	if v.Result == Valid {
		v.addOrganisation()
	}
	if v.Result == Valid {
		v.addStanding()
	}
	if foreign && v.Result == NotProved {
		v.explain("The chain of %s has another genesis file, so that node proves nothing.", o.Node.Name)
	}
	return v.Verdict
}

// verifier builds a verdict. A step that returns false has set the result.
type verifier struct {
	Options
	Verdict
	rules     *chain.Rules // of Genesis or Node; nil without both
	name      string       // the organisation that the receipt shows, once rules have checked it
	certified bool         // the certificate of the last block is valid
	untrusted []chain.Hash // recoveries with which it would be valid
}

func (v *verifier) conclude(result Result, format string, args ...any) {
	v.Result, v.Summary = result, fmt.Sprintf(format, args...)
}

// explain adds sentences to the basis.
func (v *verifier) explain(format string, args ...any) {
	if v.Basis != "" {
		v.Basis += " "
	}
	v.Basis += fmt.Sprintf(format, args...)
}

func (v *verifier) decode(raw []byte) bool {
	raw, err := canonicalReceipt(raw)
	if err != nil {
		v.conclude(NotValid, "%s is not a receipt, or a part of it is damaged", cmp.Or(v.Name, "this"))
		v.explain("The reason: %v. Pass the file that lp2pnode record --receipt wrote, and the recorded file with --file.", err)
		return false
	}
	r, err := chain.DecodeReceipt(raw)
	if err != nil {
		v.conclude(NotValid, "%s was changed or forged: its parts do not fit together", cmp.Or(v.Name, "the receipt"))
		v.explain("The reason: %v.", err)
		return false
	}
	r.Transaction = *chain.NewTransaction(r.Transaction) // with its id
	v.Receipt = r
	return true
}

func (v *verifier) checkFile() bool {
	if v.File == nil {
		return true
	}
	data := v.Receipt.Transaction.Data
	switch want := Parse(data).File; {
	case want == nil:
		v.conclude(NotValid, "the transaction records no file, but %s", quote(data))
	case v.File.Size != want.Size:
		v.conclude(NotValid, "%s is not the file on record: it has %d bytes, the file on record has %d", v.subject(), v.File.Size, want.Size)
	case v.File.SHA256 != want.SHA256:
		v.conclude(NotValid, "%s is not the file on record: its SHA-256 is %s, not %s", v.subject(), v.File.SHA256, want.SHA256)
	default:
		return true
	}
	v.explain("The receipt may be valid for another file.")
	return false
}

// checkSender also checks the chain, because a signature covers the genesis hash.
func (v *verifier) checkSender() bool {
	tx := v.Receipt.Transaction // a copy, which VerifyTransactions marks
	v.Signed = v.rules != nil && v.rules.VerifyTransactions([]*chain.Transaction{&tx}) == nil
	switch {
	case v.From != "" && v.From != tx.From:
		v.conclude(NotValid, "the record is not from %s", v.From)
		v.explain("The receipt names %s as its sender.", tx.From)
	case v.Signed || v.rules == nil:
		return true
	case v.Genesis == nil:
		v.rejectByNode()
		v.explain("The sender has not signed the record for chain %s. The receipt is forged, or the node belongs to another chain.", v.rules.Params.ChainID)
	default:
		v.conclude(NotValid, "the sender has not signed the record for chain %s", v.rules.Params.ChainID)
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
	if all := recoveriesOf(r.Finality); all != nil && v.rules.VerifyFinality(r, all...) == nil {
		v.untrusted = all
		return true
	}
	v.conclude(NotValid, "the receipt does not prove that chain %s has its block %d", v.rules.Params.ChainID, r.Tip.Height)
	v.explain("The reason: %v. Ask for a new receipt.", err)
	return false
}

// subject says in a few words what is on record.
func (v *verifier) subject() string {
	tx := &v.Receipt.Transaction
	if b, err := ParseBatch(tx.Data); err == nil && v.File == nil {
		return b.subject()
	}
	r, about := Parse(tx.Data), ""
	if r.Subject != "" {
		about = " about " + quote(r.Subject)
	}
	switch {
	case v.File != nil:
		return cmp.Or(v.File.Name, "your file")
	case r.File != nil:
		return fmt.Sprintf("a file %s%s with SHA-256 %s", quote(r.File.Name), about, r.File.SHA256)
	case r.Withdrawn:
		return "a withdrawal of the record" + about
	case tx.Data != "" || tx.To == "":
		return "the text " + quote(r.Text) + about
	case tx.Amount == 1:
		return fmt.Sprintf("a payment of 1 unit to %s", tx.To)
	}
	return fmt.Sprintf("a payment of %d units to %s", tx.Amount, tx.To)
}

// quote returns the beginning of a text in quotes, without control characters.
func quote(text string) string {
	if start := fmt.Sprintf("%.60s", text); start != text {
		return fmt.Sprintf("%q… (%d bytes)", start, len(text))
	}
	return strconv.Quote(text)
}
