package finalizer

import (
	"fmt"
	"maps"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxEarlyVotes is how many votes of the next decision the node keeps of each validator.
const maxEarlyVotes = 10

// recentDecisions is how many decisions in a row a validator has to miss until rounds stop waiting for it. A
// distant validator often misses one.
const recentDecisions = 2

// voteHistory is how the validators have voted since the node was opened.
type voteHistory struct {
	lastVote map[chain.Address]time.Time
	lastSeq  map[chain.Address]uint64 // the latest decision in which each has voted

	// absences counts the decisions since each validator's last vote, up to countedSeq. It leaves out those of which this
	// node has seen no votes, and those before the validator joined.
	absences   map[chain.Address]int
	countedSeq uint64

	began      time.Time             // when the decision under way began here
	othersVote bool                  // another validator has voted in it
	proposals  map[uint64]chain.Vote // by round, the last counted notarization of its leader
}

// hashedSet is a set of validators with its hash, which every vote needs. For a large set, computing the hash
// takes longer than checking a signature.
type hashedSet struct {
	validators chain.Validators
	hash       chain.Hash
}

// hashOf returns the hash of a set that is probably this one.
func (s hashedSet) hashOf(v chain.Validators) chain.Hash {
	if maps.Equal(v, s.validators) {
		return s.hash
	}
	return v.Hash()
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
	if err = f.addVote(&vote); err == nil && f.seen.proposals[vote.Round] == vote {
		if has, _ := f.ledger.Has(vote.Block); !has {
			trySend(f.ask, from)
		}
	}
	return err
}

// addVote checks and counts a vote, or keeps it for the next decision. The caller holds mu.
func (f *Finalizer) addVote(v *chain.Vote) error {
	seq, validators := f.final.Seq+1, f.final.Validators
	switch {
	case v.Seq < seq:
		return f.addLateVote(v)
	case v.Seq > seq:
		// If the validators change, the node fetches the vote from a peer instead.
		if v.Seq == seq+1 && f.countEarly(v.From) < maxEarlyVotes && f.isSignedBy(v, f.voters) {
			f.early = append(f.early, *v)
		}
		return fmt.Errorf("%w: a vote of decision %d, not %d", chain.ErrPolicy, v.Seq, seq)
	case validators[v.From] == 0:
		return fmt.Errorf("%w: %s is not a validator of decision %d", chain.ErrPolicy, v.From, seq)
	}
	if err := v.Verify(f.genesis, f.voters.hash); err != nil {
		if len(f.ledger.Rules().Recoveries) > 0 { // others may adopt the recovery later (protocol §12.7)
			return fmt.Errorf("%w: a vote of other validators: %s", chain.ErrPolicy, err.Error())
		}
		return err
	}
	f.seen.othersVote = f.seen.othersVote || v.From != f.me
	defer f.votesAdded()
	if err := f.decision.AddVote(*v); err != nil {
		return err
	}
	f.noteVote(v)
	return nil
}

// noteOnline notes that the sender of a valid vote was online at a time. The caller holds mu.
func (f *Finalizer) noteOnline(v *chain.Vote, at time.Time) {
	if v.Seq > f.final.Seq || at.After(f.seen.lastVote[v.From]) {
		f.seen.lastVote[v.From] = at
	}
	f.seen.lastSeq[v.From] = max(f.seen.lastSeq[v.From], v.Seq)
	delete(f.seen.absences, v.From)
}

// lapsed returns the validators that this node has seen miss the recent decisions. The caller holds mu.
func (f *Finalizer) lapsed() (all []chain.Address) {
	for a, missed := range f.seen.absences {
		if f.seen.countedSeq > f.final.Seq { // It can still vote in that one.
			missed--
		}
		if missed >= recentDecisions {
			all = append(all, a)
		}
	}
	return all
}

// countDecision counts each validator as absent from the decision under way, until it votes. The caller holds mu.
func (f *Finalizer) countDecision(seq uint64) {
	f.seen.countedSeq = seq
	maps.DeleteFunc(f.seen.absences, func(a chain.Address, _ int) bool { return f.final.Validators[a] == 0 })
	for a := range f.final.Validators {
		f.seen.absences[a]++
	}
}

// isActive reports whether a validator has voted in a recent decision. The caller holds mu.
func (f *Finalizer) isActive(a chain.Address) bool {
	return f.seen.lastSeq[a]+recentDecisions > f.final.Seq
}

// noteVote notes a vote that the decision under way has counted. The caller holds mu.
func (f *Finalizer) noteVote(v *chain.Vote) {
	if v.Seq != f.seen.countedSeq {
		f.countDecision(v.Seq)
	}
	f.noteOnline(v, f.cfg.Now())
	f.seen.othersVote = f.seen.othersVote || v.From != f.me
	if v.Step == chain.Notarize && v.Round > 0 && v.From == f.final.Validators.Owner(v.Seq+v.Round) {
		f.seen.proposals[v.Round] = *v
	}
	maps.DeleteFunc(f.seen.proposals, func(round uint64, _ chain.Vote) bool { return round+1 < f.decision.Round() })
}

// proposed returns the blocks of the leaders of the last, the present and the next round. Sync does not
// fetch such a block if its branch has no more work than this node's.
func (f *Finalizer) proposed() (blocks []chain.Cursor) {
	f.mu.Lock()
	defer f.mu.Unlock()
	round := f.decision.Round()
	for _, r := range []uint64{round, round + 1, round - 1} {
		if v, found := f.seen.proposals[r]; found && !f.isBehind() {
			blocks = append(blocks, chain.Cursor{Height: v.Height, Hash: v.Block})
		}
	}
	return blocks
}

func (f *Finalizer) isSignedBy(v *chain.Vote, set hashedSet) bool {
	return set.validators[v.From] > 0 && v.Verify(f.genesis, set.hash) == nil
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
		f.addEvidence(Evidence{f.voters.hash, pair})
	}
	trySend(f.wake, struct{}{})
}
