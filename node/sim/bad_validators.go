package sim

import (
	"context"
	"crypto/ed25519"
	"sync"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// LyingValidators returns the behaviour of a validator that agrees with everybody: it notarizes
// and finalizes each block that somebody votes for, and skips each round.
func LyingValidators() Behaviour {
	return Behaviour{Name: "lying validators", Finality: func(b *Bad) p2p.Finality { return &liar{b: b, voted: map[chain.Vote]bool{}} }}
}

// liar implements p2p.Finality for a validator that contradicts itself.
type liar struct {
	b     *Bad
	mu    sync.Mutex
	voted map[chain.Vote]bool // without signatures; guarded by mu
}

// AddVote implements p2p.Finality.
func (l *liar) AddVote(_ peer.ID, raw []byte) error {
	heard, err := chain.DecodeVote(raw)
	if err != nil {
		return err
	}
	c := heard.Candidate()
	for _, step := range []chain.VoteStep{chain.Notarize, chain.Finalize, chain.Skip} {
		if step == chain.Skip {
			c = chain.Candidate{}
		} else if c == (chain.Candidate{}) {
			continue
		}
		l.vote(chain.NewVote(l.b.address, heard.Seq, heard.Round, step, c))
	}
	return nil
}

func (l *liar) vote(v chain.Vote) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.voted[v] {
		return
	}
	l.voted[v] = true
	rules := l.b.sim.rules
	v.Sign(rules.Genesis().Hash, rules.Params.Validators.Hash(), l.b.seed[:ed25519.SeedSize])
	go func() { _ = l.b.net.PublishVote(context.Background(), &v) }() // not from within GossipSub
}

// Answer implements p2p.Finality. It withholds everything.
func (l *liar) Answer([]byte) ([][]byte, error) { return nil, nil }

// CatchUp implements p2p.Finality.
func (l *liar) CatchUp(context.Context, peer.ID, uint64, chain.Cursor) {}
