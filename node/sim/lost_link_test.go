package sim

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestLinkLostForFiveSecondsRaisesNoAlarm cuts off a validator that goes on taking records. The critical alerts
// fire at once for an equivocation, and for a check only after it has failed for a minute or more.
func TestLinkLostForFiveSecondsRaisesNoAlarm(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, mode := range []rulesMode{slotRules, pairRules} {
		t.Run(fmt.Sprint(mode), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newResting(t, mode, quickConfig(4), nil)
				var ids []chain.Hash
				s.Partition([]int{3})
				for range 25 {
					ids = append(ids, s.Record(0), s.Record(3))
					time.Sleep(200 * milli)
				}
				s.Heal()
				time.Sleep(15 * time.Second)
				for range 10 {
					s.requireNoAlarm()
					time.Sleep(3 * time.Second)
				}
				if s.Nodes[3].follower.deepestReorg() == 0 {
					t.Error("the validator that was cut off has reverted no block")
				}
				s.requireInnocent(ids)
			})
		})
	}
}

// requireNoAlarm checks that no node has a failing check, or accuses a validator of equivocation.
func (s *Sim) requireNoAlarm() {
	s.t.Helper()
	for _, n := range s.Running() {
		for _, c := range n.Node.Checks() {
			if !c.OK {
				s.t.Fatalf("%s fails the check %s: %s", n, c.Name, c.Detail)
			}
		}
		for _, v := range n.finality().Validators {
			if v.Evidence != nil {
				s.t.Fatalf("%s accuses %s of equivocation", n, v.Address)
			}
		}
	}
}

// Both ends notice a dead connection at about the same time, and the quicker one dials again.
func TestDeadConnectionLeavesItsReplacementAlone(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			s := topology{nodes: 2, reaches: func(_, _ int) bool { return true }}.start(t, seed)
			s.Nodes[0].Machine.ForgetConnections()
			time.Sleep(time.Minute)
			s.Mine(s.Nodes[0], 1000)
			s.RequireOneTip(time.Second)
			for _, n := range s.Nodes {
				var disconnections uint64
				for _, e := range n.Network().EventCounts() {
					if e.Event == reputation.EventDisconnected {
						disconnections += e.Count
					}
				}
				if disconnections > 1 {
					t.Errorf("%s has lost its peer %d times", n, disconnections)
				}
			}
		})
	}
}
