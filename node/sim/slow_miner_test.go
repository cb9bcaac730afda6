package sim

import (
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestSlowMinerIsToldTheExpectedWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := Config{Nodes: 1, Seed: 1, HashPower: EqualPower(1000), Chain: ToyChain(1)}
		cfg.Chain.InitialDifficulty, cfg.Chain.RetargetWindow = 1000*3600*100, 0
		s := New(t, cfg)
		s.Record(0)
		time.Sleep(5 * time.Minute)
		tip := s.Nodes[0].Node.Checks()[1]
		if !regexp.MustCompile(`needs about \d{2,3}h`).MatchString(tip.Detail) || !strings.Contains(tip.Fix, "--max-hashrate") {
			t.Errorf("want a wait of about 100 hours, got %+v", tip)
		}
	})
}
