package sim

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// clockChain returns a network whose chain has a block every two seconds. A block may be 15 s
// ahead of a clock.
func clockChain() Config {
	params := ToyChain(20)
	params.BlockIntervalMS = 2000
	return Config{Seed: 5, Chain: params}
}

// TestUnknownPeersCannotStopMining connects three unconfigured peers to each of two nodes.
// Their clocks are an hour ahead.
func TestUnknownPeersCannotStopMining(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := attackConfig(2, WrongTime(time.Hour), WrongTime(time.Hour), WrongTime(time.Hour))
		s := New(t, cfg)
		time.Sleep(30 * time.Second)
		before := s.Height()
		time.Sleep(5 * time.Minute)
		got := s.Height() - before
		s.logf("%d blocks in 5 minutes", got)
		if got < 10 {
			t.Errorf("want about 30 blocks in 5 minutes, got %d", got)
		}
		for _, n := range s.Nodes {
			if c := n.Node.Clock(); c.Wrong || !strings.Contains(c.Warning, "this clock is 1h0m0s behind the clocks of 3 peers") {
				t.Errorf("%s: want a warning about three peers, got %+v", n, c)
			}
			for _, id := range s.Bad {
				if c := n.Node.Clock(); !strings.Contains(c.Warning, id.id.String()) {
					t.Errorf("%s: want %s named, got %s", n, id, c.Warning)
				}
			}
		}
		s.RequireOneTip(interval)
		s.CheckAll()
	})
}

// TestNodeRecoversAfterClockWasAhead runs a node whose clock is ahead, so that no other node
// accepts its blocks. Once its clock is right, it returns to the chain of the others.
func TestNodeRecoversAfterClockWasAhead(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, ahead := range []time.Duration{2 * time.Hour, 365 * 24 * time.Hour} {
		t.Run("only miner of three, "+ahead.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := clockChain()
				cfg.Nodes = 3
				cfg.HashPower = powers(20, 0, 0)
				s := New(t, cfg)
				s.AwaitHeight(10, 2*time.Minute)
				record := s.Record(1)
				s.Nodes[0].SetClock(ahead)
				time.Sleep(20 * time.Second)
				made := s.Nodes[0].Ledger().Tip().Tip
				if others := s.Nodes[1].Ledger().Tip().Tip; made.Height <= others.Height {
					t.Fatalf("want blocks that no other node accepts, got height %d at the miner and %d elsewhere", made.Height, others.Height)
				}
				s.Nodes[0].SetClock(0)
				s.requireRecovery(30 * time.Second)
				s.RequireOnce([]chain.Hash{record})
				s.CheckAll()
			})
		})
		t.Run("first node of a chain, "+ahead.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := clockChain()
				cfg.Nodes, cfg.HashPower = 1, EqualPower(20)
				cfg.Clock = func(i int) time.Duration { return []time.Duration{ahead, 0}[i] }
				s := New(t, cfg)
				first := s.Nodes[0]
				time.Sleep(20 * time.Second)
				first.SetClock(0)
				time.Sleep(10 * time.Second)
				if state := first.Node.Miner().State(); state.Mining || !strings.Contains(state.Reason, "lp2pnode chain rollback 0") {
					t.Errorf("want a paused miner that advises a rollback, got %+v", state)
				}
				if c := first.checkNamed("tip"); c.OK || !strings.Contains(c.Detail, "ahead of this clock") {
					t.Errorf("want the tip check to fail, got %+v", c)
				}
				s.Join()
				s.requireRecovery(30 * time.Second)
				s.CheckAll()
			})
		})
	}
}

// requireRecovery waits until all nodes have the same tip and the chain grows.
func (s *Sim) requireRecovery(within time.Duration) {
	s.t.Helper()
	began := time.Now()
	for start := s.Nodes[len(s.Nodes)-1].Ledger().Tip().Tip.Height; ; time.Sleep(time.Second) {
		tip := s.Nodes[len(s.Nodes)-1].Ledger().Tip().Tip
		if len(s.Tips()) == 1 && tip.Height > start {
			s.logf("recovered after %s, at height %d", time.Since(began), tip.Height)
			return
		}
		if time.Since(began) > within {
			s.t.Fatalf("not recovered within %s: %d tips, miner state %+v", within, len(s.Tips()), s.Nodes[0].Node.Miner().State())
		}
	}
}

// TestTwoNodesWithDifferentClocksKeepMining runs two nodes that cannot know which of their
// clocks is right. Both report the difference and mine. They agree on one chain once both
// clocks are right.
func TestTwoNodesWithDifferentClocksKeepMining(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, ahead := range []time.Duration{2 * time.Hour, -2 * time.Hour} {
		t.Run(ahead.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := clockChain()
				cfg.Nodes, cfg.HashPower = 2, EqualPower(10)
				cfg.Chain.Timestamp -= uint64(24 * time.Hour / time.Millisecond)
				cfg.Clock = func(i int) time.Duration { return []time.Duration{0, ahead}[i] }
				s := New(t, cfg)
				time.Sleep(3 * time.Minute)
				for _, n := range s.Nodes {
					if c := n.Node.Clock(); c.Peers != 1 || c.Wrong || !strings.Contains(c.Warning, "this clock is 2h0m0s ") {
						t.Errorf("%s: want a warning about two hours, got %+v", n, c)
					}
					if n.Ledger().Tip().Tip.Height < 10 {
						t.Errorf("%s: want at least 10 blocks, got miner state %+v", n, n.Node.Miner().State())
					}
				}
				s.Nodes[1].SetClock(0)
				s.requireRecovery(time.Minute)
				s.CheckAll()
			})
		})
	}
}

// TestRevertedBlocksAreNotPenalized repeatedly corrects the clock of the only miner, which was
// ahead. Each time, the work of its chain shrinks.
func TestRevertedBlocksAreNotPenalized(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := clockChain()
		cfg.Nodes = 3
		cfg.HashPower = powers(20, 0, 0)
		s := New(t, cfg)
		s.AwaitHeight(10, 2*time.Minute)
		for range 8 {
			s.Nodes[0].SetClock(2 * time.Hour)
			time.Sleep(20 * time.Second)
			s.Nodes[0].SetClock(0)
			s.requireRecovery(30 * time.Second)
		}
		s.requireNoPenalty(s.Nodes[1])
		s.requireNoPenalty(s.Nodes[2])
	})
}

// TestNewNodeWithSlowClockDoesNotMine starts a node two hours in the past, like a device
// without a battery clock. The node reports its clock as the reason, and syncs once the clock
// is right.
func TestNewNodeWithSlowClockDoesNotMine(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := clockChain()
		cfg.Nodes, cfg.HashPower = 1, EqualPower(10)
		cfg.Chain.Timestamp -= uint64(24 * time.Hour / time.Millisecond)
		cfg.Clock = func(i int) time.Duration { return []time.Duration{0, -2 * time.Hour}[i] }
		s := New(t, cfg)
		time.Sleep(10 * time.Minute)
		n := s.Join()
		time.Sleep(10 * time.Minute)
		if state := n.Node.Miner().State(); state.Mining {
			t.Errorf("want a paused miner, got one at height %d while the other node is at %d", n.Ledger().Tip().Tip.Height, s.Nodes[0].Ledger().Tip().Tip.Height)
		}
		if c := n.checkNamed("sync"); c.OK || !strings.Contains(c.Detail, "ahead of this node's clock") {
			t.Errorf("want the sync check to fail because of the clock, got %+v", c)
		}
		n.SetClock(0)
		s.requireRecovery(30 * time.Second)
		s.CheckAll()
	})
}

// TestMinersWithWrongClocksAgree runs miners whose clocks are wrong by up to ten seconds.
func TestMinersWithWrongClocksAgree(t *testing.T) {
	tier.Need(t, tier.Simulation)
	nodes, hours := 6, 1
	if tier.Asked(tier.Release) {
		nodes, hours = 11, 12
	}
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{
			Nodes: nodes, Seed: 5, HashPower: EqualPower(3),
			Clock: func(i int) time.Duration { return time.Duration(i*20/(nodes-1)-10) * time.Second },
		})
		for range hours {
			time.Sleep(time.Hour)
			s.RequireOneTip(2 * interval)
		}
		expected := float64(hours) * float64(time.Hour/interval)
		if got := float64(s.Height()); got < .75*expected || got > 1.25*expected {
			t.Errorf("want about %.0f blocks, got %.0f", expected, got)
		}
		mined := s.Nodes[0].miners()
		for _, n := range s.Nodes {
			if blocks := float64(mined[n.Node.MinerAddress()]); blocks < expected/float64(nodes)/2 {
				t.Errorf("want about %.0f blocks of %s, got %.0f", expected/float64(nodes), n, blocks)
			}
		}
		s.logf("height %d, %d forked", s.Height(), s.forked(1))
		s.CheckAll()
	})
}
