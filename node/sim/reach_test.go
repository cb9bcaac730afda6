package sim

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// enoughPeers is how many peers each node looks for.
const enoughPeers = 8

// TestNetworkGrowsFromOneAddress starts nodes that all know the first one. They find each
// other, so they stay one network without it.
func TestNetworkGrowsFromOneAddress(t *testing.T) {
	for _, row := range []struct {
		nodes, liars int
		known        []int // by all nodes after the first; those after the nodes lie
	}{
		{10, 0, []int{0}},
		{30, 0, []int{0}},
		{200, 0, []int{0}},
		{10, 20, []int{0}},
		{30, 60, []int{0}},
		{10, 1, []int{0, 10}},
		{30, 1, []int{0, 30}},
	} {
		t.Run(fmt.Sprintf("%d nodes, %d liars, %d known", row.nodes, row.liars, len(row.known)), func(t *testing.T) {
			switch {
			case row.nodes > 10:
				tier.Need(t, tier.Long)
			case row.liars > 1:
				tier.Need(t, tier.Simulation)
			default:
				tier.Need(t, tier.Slow)
			}
			synctest.Test(t, func(t *testing.T) {
				params := ToyChain(10)
				params.RetargetWindow = 0
				s := New(t, Config{
					Nodes: row.nodes, Seed: 1, Lean: true, Chain: params, Bad: slices.Repeat([]Behaviour{FalsePeers()}, row.liars),
					Knows: func(i int) []int { return row.known[:min(i, len(row.known))] },
				})
				time.Sleep(10 * time.Second)
				s.requirePeers(min(enoughPeers, row.nodes-1))
				s.Nodes[0].Machine.PowerOff()
				s.Leave(s.Nodes[0])
				s.Mine(s.Nodes[row.nodes-1], 1)
				s.RequireOneTip(interval)
				if height := s.Nodes[1].Ledger().Tip().Tip.Height; height != 1 {
					t.Errorf("want the block of another node, got height %d", height)
				}
			})
		})
	}
}

// TestNodesDialFewMorePeersThanTheyLack gives each node eight entries, which all suggest others.
func TestNodesDialFewMorePeersThanTheyLack(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 50, Seed: 1, Lean: true})
		time.Sleep(10 * time.Second)
		s.requirePeers(enoughPeers)
		peers := 0
		for _, n := range s.Nodes {
			peers += len(n.Network().NodesAndReaders())
		}
		average := peers / len(s.Nodes)
		s.logf("%d peers on average", average)
		// A node dials its entries, eight suggestions and a few more. It is dialled as often.
		if most := 2 * (s.cfg.Dials + enoughPeers + 3); average > most {
			t.Errorf("want at most %d peers on average, got %d", most, average)
		}
	})
}

// requirePeers checks that each node is connected to at least want peers.
func (s *Sim) requirePeers(want int) {
	s.t.Helper()
	least, most := len(s.Nodes)+len(s.Bad), 0
	for _, n := range s.Running() {
		connected := len(n.Network().NodesAndReaders())
		least, most = min(least, connected), max(most, connected)
	}
	s.logf("each node has %d to %d peers", least, most)
	if least < want {
		s.t.Errorf("want at least %d peers for each node, got %d", want, least)
	}
}
