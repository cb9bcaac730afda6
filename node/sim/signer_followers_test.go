package sim

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// requireNotBehind asks all followers at the same moment, again and again.
func requireNotBehind(t *testing.T, when string, followers []*Node) {
	t.Helper()
	var asked, behind atomic.Int32
	var askers sync.WaitGroup
	for _, n := range followers {
		askers.Go(func() {
			for range tier.Size(6, 60, 60) {
				asked.Add(1)
				if code, _ := n.Node.Behind(t.Context()); code != "" {
					behind.Add(1)
				}
				time.Sleep(time.Second + time.Millisecond)
			}
		})
	}
	askers.Wait()
	if behind.Load() > 0 {
		t.Errorf("%s: %d of %d answers are behind", when, behind.Load(), asked.Load())
	}
}

func TestRollCallsOfEightFollowersPassSlowSigners(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(4)
		cfg.Latencies = simnet.Latencies{{25 * time.Millisecond}}
		s := newResting(t, pairRules, cfg, nil)
		devices := s.useDevices(hsmDelay, s.Nodes...)
		for range 8 {
			s.Join()
		}
		time.Sleep(20 * time.Second)
		followers := s.Nodes[4:]
		for _, n := range followers {
			s.keepOnly(n, s.Nodes[0])
		}
		time.Sleep(20 * time.Second)
		requireNotBehind(t, "with all signers", followers)
		devices[1].absent.Store(true)
		requireNotBehind(t, "without a distant signer", followers)
		devices[1].absent.Store(false)
		time.Sleep(5 * time.Second)
		devices[0].absent.Store(true)
		requireNotBehind(t, "without the signer of the validator that relays", followers)
	})
}
