package doctor

import (
	"context"
	"io"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/group/ballot"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// aboutNewBlocks are the checks of what only a ledger that still grows needs.
var aboutNewBlocks = []string{"mining", "validators", "votes", "rate", "space", "bootstrap", "peers", "lan", "reach", "clock"}

// isPastEnd reports whether the end of the ledger has made a check pointless.
func (c *checker) isPastEnd(check string) bool {
	return slices.Contains(aboutNewBlocks, check) && c.lastBlock() != nil
}

// lastBlock returns the block with which the ledger has ended, or nil. For a stopped node, it takes the marker's word.
func (c *checker) lastBlock() *ending.Block {
	if c.status != nil {
		return (*ending.Block)(c.status.Ended)
	}
	if !c.hasChain() {
		return nil
	}
	f, err := datadir.OpenRegular(c.fs, c.fs.PathJoin(c.cfg.Node.DataDir, ending.MarkerFile))
	if err != nil {
		return nil
	}
	defer f.Close()
	raw, _ := io.ReadAll(io.LimitReader(f, ending.MaxMarkerBytes)) // A part of a marker is no valid one.
	return ending.ParseMarker(raw)
}

// checkEnd says that the ledger has ended.
func (c *checker) checkEnd(context.Context) []Result {
	last := c.lastBlock()
	if last == nil {
		return nil
	}
	return []Result{ok("%s with block %d, %s, so the node is an archive and needs no peers", ending.ErrEnded, last.Height, last.Hash)}
}

// checkVotesToEnd warns of each open vote to end the ledger. Ballots never expire, so a forgotten one could help to
// end it years later.
func (c *checker) checkVotesToEnd(ctx context.Context) (results []Result) {
	if c.status == nil || c.status.Final == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	v, err := c.api.Validators(ctx)
	if err != nil {
		return nil // checkValidators reports it
	}
	for _, p := range v.Proposals {
		if !ballot.Ends(v, p.Ballot) || slices.Contains(c.votesToEnd, p.Ballot) {
			continue
		}
		c.votesToEnd = append(c.votesToEnd, p.Ballot)
		const ask = "ask those validators' operators to run lp2pnode validator withdraw with the --data-dir of this ledger"
		fix := "unless the ledger should end now, " + ask
		for _, vote := range c.status.Votes {
			if vote.Waiting && isOn(vote, p.Ballot) {
				fix = vote.Fix + "; otherwise, " + ask
			}
		}
		if ballot.HasCast(v, chain.Address(c.status.PeerID), p.Ballot) {
			fix = "unless the ledger should end now, take your vote back with lp2pnode validator withdraw --data-dir " + c.nodeDirArgument()
		}
		results = append(results, problem(fix, "a vote to end the ledger is open, and has no time limit: %s", job.Count(p.Ballot, v, nil)))
	}
	return results
}

// isOn reports whether a vote of the status is the one on a ballot that ends the ledger.
func isOn(vote client.Vote, b chain.Ballot) bool {
	return vote.Kind == ballot.KindEnd && vote.Validator == b.Validator && vote.Power == b.Power
}

// nodeDirArgument returns the running node's directory for a suggested command, or a placeholder if the node does not
// report it. Without that argument, the command may reach the successor instead.
func (c *checker) nodeDirArgument() string {
	if c.status.DataDir == "" {
		return "DIR"
	}
	return input.Quote(c.status.DataDir)
}
