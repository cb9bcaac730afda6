package finalizer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
)

// A vote that its author has sent only to others arrives late (protocol §12.7). It no longer
// matters for its decision, but it may contradict the vote that the author has sent to this node.

// keepDecisions is for how long the votes of a decision are kept after its end.
const keepDecisions = 6 * time.Second

// errLateVote is the verdict on a new and valid vote of a recent decision.
var errLateVote = fmt.Errorf("%w: the decision of the vote is made", chain.ErrKnown)

// pastDecision is a decision that has ended.
type pastDecision struct {
	*finality.Decision
	seq    uint64
	voters hashedSet
	ended  time.Time // by the monotonic clock
}

func (d pastDecision) isRecent() bool { return time.Since(d.ended) < keepDecisions }

// AddMissedVote is AddVote for a vote that its author should have sent to this node. It also returns nil for a new
// and valid vote of a recent decision, so that the network relays it to the others that have missed it.
func (f *Finalizer) AddMissedVote(from peer.ID, raw []byte) error {
	err := f.AddVote(from, raw)
	if errors.Is(err, errLateVote) {
		return nil
	}
	return err
}

// keepDecision keeps the decision that ends now, and forgets the old ones. The caller holds mu.
func (f *Finalizer) keepDecision() {
	for len(f.past) > 0 && !f.past[0].isRecent() {
		f.past[0] = pastDecision{}
		f.past = f.past[1:]
	}
	f.past = append(f.past, pastDecision{f.decision, f.final.Seq + 1, f.voters, time.Now()})
}

// addLateVote compares a vote of an earlier decision with those that the node has kept. Its error matches
// chain.ErrKnown. The caller holds mu.
func (f *Finalizer) addLateVote(v *chain.Vote) error {
	past, kept := f.recentDecision(v.Seq)
	isLast := v.Seq == f.final.Seq
	voters := past.voters
	if !kept && isLast {
		voters = f.deciders
	}
	if !f.isSignedBy(v, voters) {
		return chain.ErrKnown
	}
	if isLast {
		// Anybody can send it again, and nobody answers it, so it shows only who took part in that decision.
		f.noteOnline(v, f.seen.began)
	}
	if !kept || past.AddVote(*v) != nil {
		return chain.ErrKnown
	}
	for _, pair := range past.Evidence() {
		f.addEvidence(Evidence{voters.hash, pair})
		f.Wake() // to save it
	}
	return errLateVote
}

// recentDecision returns a decision if it has ended within keepDecisions. The caller holds mu.
func (f *Finalizer) recentDecision(seq uint64) (pastDecision, bool) {
	i, found := slices.BinarySearchFunc(f.past, seq, func(d pastDecision, seq uint64) int { return cmp.Compare(d.seq, seq) })
	if !found || !f.past[i].isRecent() {
		return pastDecision{}, false
	}
	return f.past[i], true
}
