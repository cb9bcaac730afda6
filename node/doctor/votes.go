package doctor

import (
	"context"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
)

// oldVoteTime is how long a vote may be open before its voter has probably forgotten it.
const oldVoteTime = 7 * 24 * time.Hour

// checkVotes names the votes of the running node's status. They are no problem, because its operator may disagree,
// except for a vote to end the ledger.
func (c *checker) checkVotes(context.Context) (results []Result) {
	if c.status == nil {
		return nil
	}
	for _, vote := range c.status.Votes {
		switch {
		case vote.Waiting:
			isRepeated := slices.ContainsFunc(c.votesToEnd, func(b chain.Ballot) bool { return isOn(vote, b) })
			if isRepeated && c.cfg.ByCause {
				continue
			}
			results = append(results, ok("%s; %s", vote.Detail, vote.Fix))
		case vote.Kind != ballot.KindEnd:
			results = append(results, ok("%s", vote.Detail))
		case vote.DecidedAt > 0: // checkVotesToEnd has the open ones.
			const fix = "expect the ledger to end as soon as enough validators are online, because no vote for that can be withdrawn any more"
			results = append(results, problem(fix, "%s", vote.Detail))
		}
	}
	return results
}

// checkOldVotes names the votes that the running node cast more than a week ago, and that are still
// open. They are no problem, because its operator may stand by them.
func (c *checker) checkOldVotes(ctx context.Context) (results []Result) {
	if c.status == nil || c.status.Final == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	all := &client.Organisations{}
	v, err := c.api.Validators(ctx)
	if err == nil && c.rules.Params.Organisations != nil {
		all, err = c.api.Organisations(ctx)
	}
	if err != nil {
		return nil // a node that fails has other checks
	}
	self := chain.Address(c.status.PeerID)
	old, err := ballot.Of(self, v, all).CastBefore(ctx, c.api, self, time.Now().Add(-oldVoteTime))
	if err != nil {
		return []Result{ok("you have an open vote, whose age is unknown: %s", err)}
	}
	for _, goal := range old.Goals(v, all) {
		results = append(results, ok("your vote to %s has been open for more than a week, and still counts; if you no longer want it, run lp2pnode validator withdraw", goal))
	}
	return results
}
