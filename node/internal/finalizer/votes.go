package finalizer

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxEarlyVotes is how many votes of the next decision the node keeps of each validator.
const maxEarlyVotes = 10

// voteHistory is how the validators have voted since the node was opened.
type voteHistory struct {
	lastVote map[chain.Address]time.Time
	evidence map[chain.Address][]chain.Vote // two votes of each validator that contradicted itself
	orders   []string                       // to slash those, not submitted yet

	othersVote bool // another validator has voted in the decision under way
}

// AddVote implements p2p.Finality.
func (f *Finalizer) AddVote(from peer.ID, raw []byte) error {
	vote, err := chain.DecodeVote(raw)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if vote.Seq > f.final.Seq+1 || vote.Seq == f.final.Seq+1 && vote.Round > f.decision.Round()+1 {
		trySend(f.ask, from)
	}
	return f.addVote(&vote)
}

// addVote checks and counts a vote, or keeps it for the next decision. The caller holds mu.
func (f *Finalizer) addVote(v *chain.Vote) error {
	seq, validators := f.final.Seq+1, f.final.Validators
	switch {
	case v.Seq < seq:
		if v.Seq == seq-1 && f.isSignedBy(v, f.deciders) {
			f.seen.lastVote[v.From] = f.cfg.Now() // it came late, but the validator is online
		}
		return chain.ErrKnown
	case v.Seq > seq:
		// If the validators change, the node fetches the vote from a peer instead.
		if v.Seq == seq+1 && f.countEarly(v.From) < maxEarlyVotes && f.isSignedBy(v, validators) {
			f.early = append(f.early, *v)
		}
		return fmt.Errorf("%w: a vote of decision %d, not %d", chain.ErrPolicy, v.Seq, seq)
	case validators[v.From] == 0:
		return fmt.Errorf("%w: %s is not a validator of decision %d", chain.ErrPolicy, v.From, seq)
	}
	if err := v.Verify(f.genesis, validators.Hash()); err != nil {
		if len(f.ledger.Rules().Recoveries) > 0 { // others may adopt the recovery later (protocol §12.7)
			return fmt.Errorf("%w: a vote of other validators: %s", chain.ErrPolicy, err.Error())
		}
		return err
	}
	f.noteVote(v.From)
	defer f.votesAdded()
	return f.decision.AddVote(*v)
}

// noteVote notes that a validator has voted in the decision under way. The caller holds mu.
func (f *Finalizer) noteVote(from chain.Address) {
	f.seen.lastVote[from] = f.cfg.Now()
	f.seen.othersVote = f.seen.othersVote || from != f.me
}

func (f *Finalizer) isSignedBy(v *chain.Vote, validators chain.Validators) bool {
	return validators[v.From] > 0 && v.Verify(f.genesis, validators.Hash()) == nil
}

// countEarly returns how many early votes of a validator are kept. The caller holds mu.
func (f *Finalizer) countEarly(from chain.Address) (count int) {
	for i := range f.early {
		if f.early[i].From == from {
			count++
		}
	}
	return count
}

// votesAdded wakes vote, and reports validators that contradicted themselves. The caller holds mu.
func (f *Finalizer) votesAdded() {
	for _, pair := range f.decision.Evidence() {
		if _, known := f.seen.evidence[pair[0].From]; !known {
			f.seen.evidence[pair[0].From] = pair[:]
			f.log.Warn("a validator contradicts itself: it lies, or its key is used on two machines", "validator", pair[0].From,
				"decision", pair[0].Seq, "round", pair[0].Round, "said", pair[0].Step, "and", pair[1].Step)
			if f.ledger.Rules().Params.Consensus == "stake" && f.final.Validators[f.me] > 0 {
				f.seen.orders = append(f.seen.orders, chain.EvidenceOrder(pair[0], pair[1], f.final.Validators.Hash()))
			}
		}
	}
	trySend(f.wake, struct{}{})
}

// submitEvidence submits the orders to slash validators. The others submit theirs too, and the
// first one in a block gets the reward.
func (f *Finalizer) submitEvidence(ctx context.Context) {
	f.mu.Lock()
	orders := f.seen.orders
	f.seen.orders = nil
	f.mu.Unlock()
	for _, order := range orders {
		if err := f.cfg.SubmitOrder(ctx, order); err != nil {
			f.log.Warn("cannot report a validator that contradicts itself", "error", err)
		}
	}
}
