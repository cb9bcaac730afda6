package sim

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowMinerIsToldTheExpectedWait(t *testing.T) {
	for _, window := range []uint64{0, 45} { // The difficulty is fixed, or adjusts as on the built-in chain.
		synctest.Test(t, func(t *testing.T) {
			cfg := Config{Nodes: 1, Seed: 1, HashPower: EqualPower(1000), Chain: ToyChain(1)}
			cfg.Chain.InitialDifficulty, cfg.Chain.RetargetWindow = 1000*3600*100, window
			s := New(t, cfg)
			s.Record(0)
			time.Sleep(5 * time.Minute)
			tip := s.Nodes[0].Node.Checks()[1]
			if !regexp.MustCompile(`needs about \d{2,3}h`).MatchString(tip.Detail) || !strings.Contains(tip.Fix, "--max-hashrate") {
				t.Errorf("with a window of %d, want a wait of about 100 hours, got %+v", window, tip)
			}
		})
	}
}
