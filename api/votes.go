package api

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
)

// waitingVotes returns the open votes that this node, a validator, has not cast. If the register
// cannot be read, it returns none, and the check of the store says why.
func (h *handlers) waitingVotes(ctx context.Context) []client.Check {
	if h.node.Rules().Params.Consensus == "stake" { // nobody votes there, and the register is large
		return nil
	}
	register, err := chain.ReadRegister(h.node.Ledger().Store().Account)
	if err != nil || len(register.Ballots)+len(register.OrganisationBallots) == 0 {
		return nil
	}
	v, err := h.validators(ctx, nil)
	if err != nil {
		return nil
	}
	return ballot.Waiting(chain.Address(h.node.ID()), &v.Body, new(organisationsOf(register)))
}
