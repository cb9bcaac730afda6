package ballot

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// Ends reports whether a ballot ends the ledger if it passes.
func Ends(v *client.Validators, b chain.Ballot) bool { return ending.Ends(powers(v.AtTip()), b) }

// HasEnded reports whether the validators can make no decision any more, because they have ended the ledger.
func HasEnded(v *client.Validators) bool { return ending.HasEnded(powers(v)) }

func powers(v *client.Validators) chain.Validators {
	all := chain.Validators{}
	for _, one := range v.Validators {
		all[one.Address] = one.Power
	}
	return all
}

// CheckEnd returns why a node cannot cast a vote to end its ledger, or nil.
func CheckEnd(s *client.Status) error {
	switch {
	case s.Final == nil:
		return fmt.Errorf("chain %s has no validators, so nobody can vote to end it", s.ChainID)
	case s.Consensus == "stake":
		return fmt.Errorf("chain %s uses proof of stake, which has no ballots, so nobody can vote to end it", s.ChainID)
	}
	return nil
}

// ToEnd returns the ballot with which a voter ends the ledger, or why it cannot.
func ToEnd(v *client.Validators, voter chain.Address) (chain.Ballot, error) {
	tip := v.AtTip()
	if !IsValidator(tip, voter) {
		return chain.Ballot{}, fmt.Errorf("only validators vote, and %s is not one: run the command on a validator's node", voter)
	}
	return ending.Ballot(powers(tip))
}
