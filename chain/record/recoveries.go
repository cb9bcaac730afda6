package record

import (
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/signedfor"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
)

// UnnamedRecoveries returns the recoveries of the node that was asked which Options.Recoveries does not name.
// With any, the result is at best NotProved. Nobody signs a recovery, so that node's operator may have made
// them alone, and its chain may lack records of the ledger.
func (v Verdict) UnnamedRecoveries() []chain.Hash {
	if v.report == nil {
		return nil
	}
	return v.report.unnamedRecoveries()
}

func (r *report) unnamedRecoveries() []chain.Hash {
	if r.adopted != nil {
		return r.adopted.UnnamedRecoveries()
	}
	return recoveries.Unnamed(r.Adopted, r.Recoveries)
}

func (r *report) explainRecoveries() []string {
	if r.adopted != nil { // the caller's basis explains them
		return nil
	}
	return []string{recoveries.Advice(r.unnamedRecoveries())}
}

// saySilent words CodeNodeSilent, which also stands for a node that denies access, lacks a named recovery or keeps another chain.
func (r *report) saySilent() phrase {
	switch {
	case errors.Is(r.Unanswered.Node, recoveries.ErrOther):
		return say("the node has other recoveries")
	case errors.Is(r.Unanswered.Node, signedfor.ErrOtherChain):
		return say("the node keeps another chain")
	case errors.As(r.Unanswered.Node, new(DeniedError)):
		return say("the node requires a valid token or password")
	}
	return say("the node did not answer")
}
