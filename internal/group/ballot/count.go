package ballot

import (
	"context"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
)

// HasCast reports whether a ballot is the open one of a voter.
func HasCast(v *client.Validators, voter chain.Address, b chain.Ballot) bool {
	return slices.Contains(v.Proposals, client.Proposal{Voter: voter, Ballot: b})
}

// AwaitCount returns the validators at a moment when they can be used to count a vote that was sent: it still waits for
// a block, is open, has taken effect, or has been discarded.
//
// When a ballot has just passed, AwaitCount waits until that block is final.
func AwaitCount(ctx context.Context, node *client.Client, voter chain.Address, b chain.Ballot) (*client.Validators, error) {
	var settledAt uint64 // the height of the tip when the vote was first missed, or 0
	for tick := time.Tick(100 * time.Millisecond); ; {
		v, err := node.Validators(ctx)
		if err != nil {
			return nil, err
		}
		isVisible := HasCast(v, voter, b) || job.Count(b, v, nil).Decided
		isDiscarded := settledAt > 0 && v.Final.Height >= settledAt
		if isVisible || isDiscarded {
			return v, nil
		}
		if settledAt == 0 {
			account, err := node.Account(ctx, voter)
			if err != nil || account.NextNonce > account.Nonce { // The vote waits now, so it did when v was read.
				return v, err
			}
			status, err := node.Status(ctx)
			if err != nil {
				return nil, err
			}
			settledAt = status.Height
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-tick:
		}
	}
}
