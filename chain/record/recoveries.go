package record

import (
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
)

// UnnamedRecoveries returns the recoveries on which the verdict rests, although Options.Recoveries does not name them.
// They are those of the node whose answers it takes. Nobody signs a recovery, so that node's operator may have made
// them alone, and its chain may lack records of the ledger.
func (v Verdict) UnnamedRecoveries() []chain.Hash {
	if v.report == nil {
		return nil
	}
	return v.report.unnamedRecoveries()
}

func (r *report) unnamedRecoveries() []chain.Hash {
	switch {
	case r.adopted != nil:
		return r.adopted.UnnamedRecoveries()
	case r.Node == nil:
		return nil
	}
	return recoveries.Unnamed(r.Adopted, r.Recoveries)
}

func (r *report) explainRecoveries() []string {
	if r.adopted != nil { // the caller's basis explains them
		return nil
	}
	return []string{recoveries.Advice(r.unnamedRecoveries())}
}

// saySilent words CodeNodeSilent, which also stands for a node that the user's recoveries rule out.
func (r *report) saySilent() phrase {
	if errors.Is(r.Unanswered.Node, recoveries.ErrOther) {
		return say("the node has other recoveries")
	}
	return say("the node did not answer")
}
