package sim

import (
	"flag"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var nodes = flag.Int("nodes", 100, "how many nodes TestBlocksSpread runs; 1,000 need 15 GB")

// spreadBytes returns how much memory TestBlocksSpread may use. A node keeps about 11 MB alive.
// With a limit near that, the garbage collector never stops.
func spreadBytes() int64 { return max(4<<30, int64(*nodes)*15e6) }

// TestBlocksSpread prints a table about how blocks spread. Its limits
// apply to a thousand nodes.
func TestBlocksSpread(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Simulation)
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(spreadBytes()))
	began := time.Now()
	synctest.Test(t, func(t *testing.T) {
		const interval = 4 * time.Second
		params := ToyChain(10)
		params.RetargetWindow = 0
		s := New(t, Config{Nodes: *nodes, Seed: 1, Chain: params, Lean: true})
		time.Sleep(10 * time.Second)
		small := s.Measure(5, 10_000, interval, 0)
		large := s.Measure(3, 100_000, interval, 0)
		unknown := s.Measure(1, 100_000, interval, 1)
		s.BreakTie(interval)
		s.CheckSome(10)
		t.Log("\n" + SpreadTable(small, large, unknown))
		if missing := small.Missing + large.Missing + unknown.Missing; missing > 0 {
			t.Errorf("want every block at every node, but %d did not arrive", missing)
		}
		if large.P99 > 400*time.Millisecond || unknown.P99 > 2*time.Second {
			t.Errorf("100 kB: want p99 of at most 0.4 s if nodes know the records and 2 s if not, got %v and %v", large.P99, unknown.P99)
		}
	})
	t.Logf("%d nodes took %.0f s", *nodes, time.Since(began).Seconds())
}

// TestLargeBlocksSpreadOverSlowLinks uses links of 10 Mbit/s, which need 0.8 s for a block.
func TestLargeBlocksSpreadOverSlowLinks(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		const interval = 20 * time.Second
		params := ToyChain(10)
		params.RetargetWindow, params.MaxBlockBytes = 0, 1_100_000
		slow := func(int) simnet.Bandwidth { return simnet.Bandwidth{Up: 10e6, Down: 10e6} }
		s := New(t, Config{Nodes: 40, Seed: 1, Chain: params, Lean: true, Bandwidth: slow})
		time.Sleep(10 * time.Second)
		sp := s.Measure(1, 1_000_000, interval, .02)
		t.Log("\n" + SpreadTable(sp))
		if sp.P99 > 1500*time.Millisecond || sp.Missing > 0 {
			t.Errorf("want p99 of at most 1.5 s and the block everywhere, got %+v", sp)
		}
	})
}
