package record

import (
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/signedfor"
)

// choosePredecessor lets an earlier ledger take the place of Options.Genesis if the sender has signed for it. All
// further checks are then those of that ledger, so a forgery fails them as it does with its genesis file.
func (r *report) choosePredecessor() {
	if len(r.Predecessors) == 0 {
		return
	}
	found := signedfor.Chain(r.receipt.Transaction, slices.Concat([]*chain.Rules{r.Genesis}, r.Predecessors)...)
	if found != nil && found != r.Genesis {
		r.Genesis = found
		r.predecessor = found
	}
}

// checkPredecessor warns that a proved record is not one of the present ledger.
func (r *report) checkPredecessor() {
	if r.predecessor != nil && r.isProved() {
		r.add(Valid, CodePredecessor, nil)
	}
}

// findHint sets r.hint if the predecessor that a node names would prove the receipt. That never proves it, because
// the node's operator alone could have invented that ledger.
func (r *report) findHint() {
	if r.Node == nil || r.Node.Predecessor == nil || r.signed {
		return
	}
	there := &report{Genesis: r.Node.Predecessor, Recoveries: r.Recoveries, receipt: r.receipt}
	there.checkReceipt()
	if there.isProved() || there.untrusted != nil {
		r.hint = r.Node
	}
}

// sayLedger returns the words after "on record" that name an earlier ledger, or "".
func (r *report) sayLedger() string {
	if r.predecessor == nil {
		return ""
	}
	return " in the earlier ledger " + r.predecessor.Params.ChainID
}

func (r *report) explainPredecessor() []string {
	if r.predecessor == nil || r.adopted != nil {
		return nil
	}
	return sentence("The receipt was checked against the earlier ledger %s, whose genesis hash is %s. It shows nothing about a later ledger.",
		r.predecessor.Params.ChainID, r.predecessor.Genesis().Hash)
}

// sayHint words a receipt that only the predecessor of a node would prove.
func (r *report) sayHint() phrase {
	return say("the receipt seems to be of the earlier ledger %s, for which you have passed no genesis file", r.hint.Predecessor.Params.ChainID)
}

func (r *report) explainHint() []string {
	if r.hint == nil {
		return nil
	}
	earlier := r.hint.Predecessor
	return []string{
		fmt.Sprintf("The receipt fits the ledger %s with the genesis hash %s, which %s names as a predecessor.",
			earlier.Params.ChainID, earlier.Genesis().Hash, r.hint.Name),
		"One operator could invent a predecessor, so get its genesis file from a source that you trust, and pass it with --predecessor.",
	}
}
