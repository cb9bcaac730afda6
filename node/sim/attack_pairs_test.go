package sim

import (
	"crypto/ed25519"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// betweenSlots is a stranger that signs a heavier branch, whose blocks are a millisecond apart. On a chain that can adopt
// rules 2, the headers of that branch break no rule.
func betweenSlots() Behaviour {
	return forking("blocks between slots", func(f *fork) {
		f.body = (*chain.Block).Raw
		f.next = func(s chain.State, _ int) *chain.Block {
			h := s.NextHeader(f.bad.address, "", s.Tip.Timestamp+1)
			h.Sign(f.bad.seed[:ed25519.SeedSize])
			return chain.NewBlock(h, nil)
		}
	})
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
					took, recorded := s.stream(3, tier.Size(15, 100, 500), 530*milli)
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
				if forger := s.Bad[1]; !slices.ContainsFunc(s.Running(), func(n *Node) bool { return n.failureOf(forger.id) != "" }) {
					t.Error("no node has noticed the blocks between slots")
				}
				time.Sleep(3 * time.Second)
				s.RequireOnce(ids)
			})
		})
	}
}
