package sim

import (
	"context"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// mine searches for a block on top of a state. It stops after a second, or when the tip
// changes.
func (b *Bad) mine(ctx context.Context, power *simnet.Power, on chain.State, note string) (*chain.Block, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	changed := b.ledger.Changed()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	h, err := power.Seal(ctx, b.headerOn(on, note))
	if err != nil {
		return nil, err
	}
	return chain.NewBlock(h, nil), nil
}

// power returns a share of the hash power of all nodes together.
func (b *Bad) power(share float64) *simnet.Power {
	return simnet.NewPower(b.sim.cfg.totalPower()*share, b.sim.cfg.Seed<<20+1<<16+uint64(b.Number))
}

// twoTips is a ledger that reports two tips alternately.
type twoTips struct {
	p2p.Ledger

	mu     sync.Mutex
	second chain.State // guarded by mu
	turn   bool        // guarded by mu
}

// Tip implements p2p.Ledger.
func (t *twoTips) Tip() chain.State {
	tip := t.Ledger.Tip()
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.turn = !t.turn; t.turn && t.second.Work.Cmp(tip.Work) >= 0 {
		return t.second
	}
	return tip
}

func (t *twoTips) set(second chain.State) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.second = second
}

// Equivocators mine two blocks on each parent and send one to each half of their peers. Their
// hash power is a share of that of all nodes.
func Equivocators(share float64) Behaviour {
	return Behaviour{
		Name:   "equivocating tips",
		Ledger: func(b *Bad) p2p.Ledger { return &twoTips{Ledger: b.ledger} },
		Run: func(ctx context.Context, b *Bad) {
			power := b.power(share)
			for ctx.Err() == nil {
				on := b.ledger.Tip()
				first, err := b.mine(ctx, power, on, "one")
				if err != nil {
					continue
				}
				b.equivocate(ctx, on, first, seal(on.NextHeader(b.address, "two", first.Timestamp)))
			}
		},
	}
}

// equivocate accepts both blocks and sends one to each half of the peers.
func (b *Bad) equivocate(ctx context.Context, on chain.State, blocks ...*chain.Block) {
	for _, block := range blocks {
		if _, err := b.ledger.AddBlocks(chain.Source{Origin: chain.FromMiner}, block); err != nil {
			return // another miner was faster
		}
	}
	b.shown.(*twoTips).set(on.Extend(&blocks[1].Header))
	for i, p := range b.host.Network().Peers() {
		b.write(ctx, p, gossipProtocol, string(framed(rpcMessage("blocks", string(blocks[i%len(blocks)].Compact())))))
	}
}

// selfish is a miner that withholds its blocks. It publishes just enough of them to make the
// work of other miners useless (Eyal and Sirer, 2014).
type selfish struct {
	*Bad
	power  *simnet.Power
	state  chain.State    // the tip of its own branch
	hidden []*chain.Block // of that branch, lowest first
	racing bool           // its branch is published, and another one has the same length
}

// Selfish mines in secret. Its hash power is a share of that of all nodes.
func Selfish(share float64) Behaviour {
	return Behaviour{Name: "selfish mining", Run: func(ctx context.Context, b *Bad) {
		s := &selfish{Bad: b, power: b.power(share), state: b.ledger.Tip()}
		for ctx.Err() == nil {
			s.react(ctx)
			block, err := b.mine(ctx, s.power, s.state, "")
			if err != nil {
				continue
			}
			s.hidden, s.state = append(s.hidden, block), s.state.Extend(&block.Header)
			if s.racing {
				s.reveal(ctx, s.state.Tip.Height) // the longer branch wins
			}
		}
	}}
}

// react responds to new blocks of other miners.
func (s *selfish) react(ctx context.Context) {
	tip := s.ledger.Tip()
	lead := int64(s.state.Tip.Height) - int64(tip.Tip.Height)
	switch {
	case lead < 0 || tip.Work.Cmp(s.state.Work) > 0:
		s.state, s.hidden, s.racing = tip, nil, false
	case len(s.hidden) == 0 || tip.Tip.Height < s.hidden[0].Height:
		// no new block
	case lead == 0:
		s.reveal(ctx, s.state.Tip.Height)
		s.racing = true
	case lead == 1:
		s.reveal(ctx, s.state.Tip.Height)
	default:
		s.reveal(ctx, tip.Tip.Height)
	}
}

// reveal publishes the hidden blocks up to a height, which ends a race.
func (s *selfish) reveal(ctx context.Context, height uint64) {
	for len(s.hidden) > 0 && s.hidden[0].Height <= height {
		block := s.hidden[0]
		s.hidden = s.hidden[1:]
		if _, err := s.ledger.AddBlocks(chain.Source{Origin: chain.FromMiner}, block); err != nil {
			s.sim.t.Errorf("%s: own block: %v", s.Bad, err)
		}
		s.publish(ctx, block)
	}
	s.racing = false
}
