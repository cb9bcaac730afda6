package sim

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// betweenSlots is a stranger that signs a block a millisecond after the tip, and an orphan, five times a second. On a chain
// that can adopt rules 2, the header of that block breaks no rule by itself.
func betweenSlots() Behaviour {
	return Behaviour{Name: "blocks between slots", Run: func(ctx context.Context, b *Bad) {
		every(ctx, 200*milli, func() {
			state := b.ledger.Tip()
			var blocks []*chain.Block
			for range 3 {
				h := state.NextHeader(b.address, fmt.Sprint(nowMS()), state.Tip.Timestamp+1)
				h.Sign(b.seed[:ed25519.SeedSize])
				blocks, state = append(blocks, chain.NewBlock(h, nil)), state.Extend(&h)
			}
			_ = b.net.PublishBlock(ctx, blocks[0])
			_ = b.net.PublishBlock(ctx, blocks[2])
		})
	}}
}

// TestBadPeersHarmNoValidator runs the attacks that need no proof of work, and a lying validator, on a ledger that records meanwhile.
func TestBadPeersHarmNoValidator(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, mode := range modesFor(2) {
		t.Run(string(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := quickConfig(3)
				mode.qualify(&cfg)
				cfg.Bad = []Behaviour{
					LyingValidators(), betweenSlots(), IdleTxStreams(), EndlessOffers(), FalseWork(), Malformed(), Stalls(),
					SilentStreams(), SlowReaders(16_000), WrongTime(time.Hour), Eclipse(),
				}
				s := newQuick(t, cfg)
				var ids []chain.Hash
				for half := range 2 {
					if mode == pairRules && half == 0 || mode == adopting && half == 1 {
						s.adopt(s.Nodes[0])
					}
					took, recorded := s.stream(3, tier.Size(10, 50, 500), 530*milli)
					if longest := took[len(took)-1]; longest > 3*time.Second {
						t.Errorf("want each receipt within 3 s, got up to %s", longest)
					}
					ids = append(ids, recorded...)
				}
				failures := map[string]bool{}
				collectFailures(s.Running(), failures)
				if len(failures) > 0 {
					t.Errorf("want no recorded failure of a node, got %v", failures)
				}
				if forger := s.Bad[1]; !slices.ContainsFunc(s.Running(), func(n *Node) bool { return n.hasBanned(forger.id) }) {
					t.Error("no node has banned the producer of blocks between slots")
				}
				time.Sleep(3 * time.Second)
				s.RequireOnce(ids)
			})
		})
	}
}
