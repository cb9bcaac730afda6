package sim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// On these links, the second half of a pair arrives several milliseconds after the first.
func TestHalvesOfAPairAreStoredTogether(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(4)
		cfg.Latencies = simnet.Latencies{{20 * milli}}
		cfg.Bandwidth = func(int) simnet.Bandwidth { return simnet.Bandwidth{Up: 50e6, Down: 1e6} }
		s := newResting(t, pairRules, cfg, nil)
		for range 4 {
			id := s.Record(0)
			for range 200 {
				time.Sleep(milli)
				for i, n := range s.Nodes {
					if tip := n.Ledger().Tip().Tip; tip.Height%2 == 1 && tip.TxCount > 0 {
						t.Fatalf("node %d has stored block %d without the other half of its pair", i, tip.Height)
					}
				}
			}
			s.awaitReceipt(s.Nodes[0], id, 5*time.Second)
			time.Sleep(time.Second)
		}
	})
}
