package finality

import (
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// A decision can take any number of rounds, for example while clocks are wrong. What a validator
// saves with a vote, and the time that it needs after a restart, must not grow with that number
// (protocol §12.4, "On disk first").

// summarizeFrom is the first round in which Durable leaves out earlier votes. The records of usual
// decisions have no Progress, so that earlier releases can read them.
const summarizeFrom = 16

// Progress stands for the votes of the rounds that a validator has left. The validator has skipped
// each round before Round in which it has not finalized, and says nothing else there.
type Progress struct {
	Round       uint64 `json:"round"`
	SkippedFrom uint64 `json:"skipped_from"` // each round from this one to the one before Round has a quorum of skips
}

// Durable returns what must be on disk before a new vote of this node is published. If the Progress
// is not zero, the votes of earlier rounds are only those of rounds in which the node has finalized,
// and the latest quorum of notarizations.
func (d *Decision) Durable(v chain.Vote) (p Progress, votes []chain.Vote) {
	if d.round >= d.summarizeFrom || d.resumed.Round > 0 {
		p = Progress{Round: d.round, SkippedFrom: d.skippedFrom()}
	}
	// Without this quorum, no block may be allowed: the node never returns to that round.
	if s := d.notarizedBefore(p.Round); s != nil {
		for _, from := range slices.Sorted(maps.Keys(s.signatures)) {
			votes = append(votes, s.voteOf(from))
		}
	}
	kept := func(s *voteSet) bool { // a Basis is a quorum only with the node's own notarization
		return s.vote.Round >= p.Round || d.rounds[s.vote.Round].voted(d.me, chain.Finalize)
	}
	return p, slices.Concat(votes, d.ownVotes(kept), d.Basis(v), []chain.Vote{v})
}

// Resume continues in the round that Durable returned before a restart. Call it together with
// Restore, before the node casts a vote.
func (d *Decision) Resume(p Progress) { d.resumed, d.round = p, max(d.round, p.Round) }

// OwedSkips returns the unsigned skips that the resumed Progress stands for, as far as the answer to
// a request needs them. The caller signs them and passes them to Restore. They are on disk already.
func (d *Decision) OwedSkips(r Request) (votes []chain.Vote) {
	if r.Seq > d.seq {
		return nil
	}
	if r.Seq < d.seq {
		r.Round = 0
	}
	for n := r.Round; n < d.resumed.Round && n-r.Round < MaxLines; n++ {
		if round := d.rounds[n]; !round.voted(d.me, chain.Finalize, chain.Skip) && round.quorum(chain.Skip) == nil {
			votes = append(votes, chain.NewVote(d.me, d.seq, n, chain.Skip, chain.Candidate{}))
		}
	}
	return votes
}

// skippedFrom returns the first round from which on all rounds before the present one have a quorum
// of skips.
func (d *Decision) skippedFrom() uint64 {
	n := d.round
	for n > 0 {
		switch {
		case d.resumed.SkippedFrom < n && n <= d.resumed.Round:
			n = d.resumed.SkippedFrom
		case d.rounds[n-1].quorum(chain.Skip) != nil:
			n--
		default:
			return n
		}
	}
	return 0
}
