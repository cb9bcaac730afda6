package audit

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
)

var errUnnamedRecovery = errors.New(recoveries.NodeHasUnnamed)

// addUnnamedRecoveries keeps an audit from being VALID if the node was refused for recoveries that the user has not named.
// That node has answered, so it no longer counts as silent.
func (all *findings) addUnnamedRecoveries(unnamed []chain.Hash) {
	if len(unnamed) == 0 {
		return
	}
	*all = slices.DeleteFunc(*all, func(f Finding) bool { return f.Code == record.CodeNodeSilent })
	*all = slices.Insert(*all, 0, Finding{Result: record.NotProved, Code: record.CodeUntrustedRecovery, err: errUnnamedRecovery})
}

// explainRecoveries adds to a finished verdict why the node was refused for its recoveries, if it was.
func (v *Verdict) explainRecoveries(unnamed []chain.Hash) {
	if len(unnamed) > 0 {
		v.Recoveries = unnamed
		v.Basis += " " + recoveries.Advice(unnamed)
		return
	}
	for _, f := range v.Findings {
		if errors.Is(f.err, recoveries.ErrOther) { // The node lacks a named one, and the error has its hash.
			v.Basis += fmt.Sprintf(" The node was not checked: %v.", f.err)
			return
		}
	}
}
