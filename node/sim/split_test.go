package sim

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// Each half keeps enough peers to want no others, so only the rare dials of remembered peers can join them.
func TestHalvesMeetAgainWithoutTheirBootstrapNode(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		params := ToyChain(10)
		params.RetargetWindow = 0
		s := New(t, Config{
			Nodes: 21, Seed: 1, Lean: true, Chain: params, Latencies: simnet.OneLAN(), Log: slog.LevelError,
			Knows: func(i int) []int { return make([]int, min(i, 1)) },
		})
		time.Sleep(time.Minute)
		s.Nodes[0].Machine.PowerOff()
		s.Leave(s.Nodes[0])
		var halves [2][]int
		for i := 1; i <= 20; i++ {
			halves[i%2] = append(halves[i%2], i)
		}
		s.Partition(halves[:]...)
		for _, miner := range []int{1, 2, 2} {
			s.Mine(s.Nodes[miner], 1)
		}
		time.Sleep(3 * time.Minute)
		if tips := len(s.Tips()); tips != 2 {
			t.Fatalf("want a tip for each half, got %d", tips)
		}
		s.Heal()
		took, _ := s.RequireOneTip(6 * time.Minute)
		s.logf("one tip after %s", took)
	})
}
