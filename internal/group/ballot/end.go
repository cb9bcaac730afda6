package ballot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// Ends reports whether a ballot ends the ledger if it passes.
func Ends(v *client.Validators, b chain.Ballot) bool { return ending.Ends(powers(v), b) }

// HasEnded reports whether the validators can make no decision any more, because they have ended the ledger.
func HasEnded(v *client.Validators) bool { return ending.HasEnded(powers(v)) }

func powers(v *client.Validators) chain.Validators {
	all := chain.Validators{}
	for _, one := range v.Validators {
		all[one.Address] = one.Power
	}
	return all
}

// HasCast reports whether a ballot is the open one of a voter.
func HasCast(v *client.Validators, voter chain.Address, b chain.Ballot) bool {
	return slices.Contains(v.Proposals, client.Proposal{Voter: voter, Ballot: b})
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
	if !IsValidator(v, voter) {
		return chain.Ballot{}, fmt.Errorf("only validators vote, and %s is not one: run the command on a validator's node", voter)
	}
	if HasEnded(v) {
		return chain.Ballot{}, errors.New("the validators have ended the ledger, but this node does not count it as ended: it needs an upgrade, or has adopted a recovery")
	}
	return ending.Ballot(powers(v))
}

// AwaitCount returns the validators once they show what has become of a vote that was sent.
//
// A node lists the open votes at its tip, but the validators after its last final block. A vote that has just passed is
// therefore in neither list until its block is final.
func AwaitCount(ctx context.Context, node *client.Client, voter chain.Address, b chain.Ballot) (*client.Validators, error) {
	var left uint64 // the height at which the vote had left the mempool, or 0
	for tick := time.Tick(100 * time.Millisecond); ; {
		v, err := node.Validators(ctx)
		if err != nil {
			return nil, err
		}
		isSettled := left > 0 && v.Final.Height >= left
		if HasCast(v, voter, b) || powers(v)[b.Validator] == b.Power || HasEnded(v) || isSettled {
			return v, nil
		}
		if left == 0 {
			if left, err = heightWithoutPending(ctx, node, voter); err != nil {
				return nil, err
			}
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-tick:
		}
	}
}

// heightWithoutPending returns the height of the node's tip, or 0 while a transaction of the sender waits.
func heightWithoutPending(ctx context.Context, node *client.Client, sender chain.Address) (uint64, error) {
	account, err := node.Account(ctx, sender)
	if err != nil || account.NextNonce > account.Nonce {
		return 0, err
	}
	status, err := node.Status(ctx)
	if err != nil {
		return 0, err
	}
	return status.Height, nil
}
