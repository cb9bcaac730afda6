package sim

import (
	"context"
	"crypto/ed25519"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// LyingValidators returns the behaviour of a validator that agrees with everybody: it notarizes
// and finalizes each block that somebody votes for, and skips each round.
func LyingValidators() Behaviour {
	return Behaviour{Name: "lying validators", Finality: func(b *Bad) p2p.Finality {
		return &liar{b: b, voted: map[chain.Vote]bool{}, sets: []chain.Hash{b.sim.rules.Params.Validators.Hash()}}
	}}
}

// liar implements p2p.Finality for a validator that contradicts itself.
type liar struct {
	b     *Bad
	mu    sync.Mutex
	voted map[chain.Vote]bool // without signatures; guarded by mu
	sets  []chain.Hash        // of all validators that votes have named; guarded by mu
}

// AddMissedVote implements p2p.Finality.
func (l *liar) AddMissedVote(from peer.ID, raw []byte) error { return l.AddVote(from, raw) }

// AwaitsTrusted implements p2p.Finality.
func (*liar) AwaitsTrusted() string { return "" }

// AddVote implements p2p.Finality.
func (l *liar) AddVote(_ peer.ID, raw []byte) error {
	heard, err := chain.DecodeVote(raw)
	if err != nil {
		return err
	}
	validators, known := l.validatorsOf(&heard)
	if !known {
		return chain.ErrPolicy
	}
	c := heard.Candidate()
	for _, step := range []chain.VoteStep{chain.Notarize, chain.Finalize, chain.Skip} {
		if step == chain.Skip {
			c = chain.Candidate{}
		} else if c == (chain.Candidate{}) {
			continue
		}
		l.vote(chain.NewVote(l.b.address, heard.Seq, heard.Round, step, c), validators)
	}
	return nil
}

// validatorsOf returns the hash of the validators for which a vote was signed. The liar follows no decisions,
// and learns each new set from the votes for the block that brings it.
func (l *liar) validatorsOf(v *chain.Vote) (validators chain.Hash, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if v.Step != chain.Skip && !slices.Contains(l.sets, v.Next) {
		l.sets = append(l.sets, v.Next)
	}
	for _, set := range slices.Backward(l.sets) {
		if v.Verify(l.b.sim.rules.Genesis().Hash, set) == nil {
			return set, true
		}
	}
	return chain.Hash{}, false
}

func (l *liar) vote(v chain.Vote, validators chain.Hash) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.voted[v] {
		return
	}
	l.voted[v] = true
	v.Sign(l.b.sim.rules.Genesis().Hash, validators, l.b.seed[:ed25519.SeedSize])
	go func() { _ = l.b.net.PublishVote(context.Background(), &v) }() // not from within GossipSub
}

// Answer implements p2p.Finality. It withholds everything.
func (l *liar) Answer([]byte) ([][]byte, error) { return nil, nil }

// CatchUp implements p2p.Finality.
func (l *liar) CatchUp(context.Context, peer.ID, uint64, chain.Cursor) {}
