package sim

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestDistantFollowerKeepsUpAfterARestart gives a follower a round trip that is longer than a slot, so that a new
// block appears during each of its requests.
func TestDistantFollowerKeepsUpAfterARestart(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{slotRules, pairRules}[:tier.Size(1, 2, 2)] {
		for _, delay := range []time.Duration{130 * milli, 250 * milli}[:tier.Size(1, 2, 2)] {
			t.Run(fmt.Sprint(mode, "/", delay), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { restartDistantFollower(t, mode, delay) })
			})
		}
	}
}

func restartDistantFollower(t *testing.T, mode rulesMode, delay time.Duration) {
	const pause, samples = 47 * milli, 30
	cfg := quickConfig(3)
	cfg.Nodes = 0
	cfg.Latencies = simnet.Latencies{{milli / 2, delay}, {delay, milli / 2}}
	mode.qualify(&cfg)
	s := New(t, cfg)
	for i := range 4 {
		n := must(newNode(s, i, must(s.Net.AddMachine(simnet.Region(i/3), DSL50(i)))))
		n.entries = addrsOf(s.Nodes)
		n.configure = makeQuiet
		s.Nodes = append(s.Nodes, n)
	}
	near, far := s.Nodes[0], s.Nodes[3]
	s.Restart(s.Nodes...)
	time.Sleep(12 * time.Second)
	if mode == pairRules {
		s.adopt(near)
	}
	record := func(lasting time.Duration) {
		for range lasting / pause {
			s.Record(0)
			time.Sleep(pause)
		}
	}
	s.Leave(far)
	record(2 * time.Second)
	s.Restart(far)
	record(8 * time.Second)

	late := 0
	for range samples {
		tip := near.Ledger().Tip().Tip
		record(delay + 2*pause)
		if !must(far.Ledger().Has(tip.Hash)) {
			late++
		}
	}
	if late > 0 {
		t.Errorf("%d of %d blocks took longer to reach the follower than its link needs", late, samples)
	}
}
