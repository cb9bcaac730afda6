package sim

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// requireBehind asks nodes at the same moment, and fails unless each gives the code.
func (s *Sim) requireBehind(when, want string, nodes ...*Node) {
	s.t.Helper()
	done := make(chan struct{})
	for _, n := range nodes {
		go func() {
			defer func() { done <- struct{}{} }()
			if code, why := n.Node.Behind(s.t.Context()); code != want {
				s.t.Errorf("%s, %s: want behind %q, got %q: %s", when, n, want, code, why)
			}
		}()
	}
	for range nodes {
		<-done
	}
}

// keepOnly lets a node have no other peers than these.
func (s *Sim) keepOnly(n *Node, peers ...*Node) {
	for _, other := range s.Running() {
		if other != n && !slices.Contains(peers, other) {
			must(n.Network().Ban(other.id, 24*time.Hour, "test"))
			must(other.Network().Ban(n.id, 24*time.Hour, "test"))
		}
	}
	s.await("the chosen peers", time.Minute, func() bool { return len(n.Network().NodesAndReaders()) == len(peers) })
}

// siteConfig has four validators and two followers.
func siteConfig() Config {
	cfg := quickConfig(4)
	cfg.Nodes = 6
	return cfg
}

func TestSiteThatIsCutOffIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := siteConfig()
		cfg.Nodes = 5
		s := newQuick(t, cfg)
		rest, site := s.Nodes[:3], s.Nodes[3:]
		s.requireBehind("at rest", "", s.Nodes...)

		s.Partition([]int{3, 4})
		time.Sleep(1100 * time.Millisecond)
		s.requireBehind("while the connections still look alive", "no_quorum", site...)
		s.requireBehind("in the majority", "", rest...)
		s.Record(0)
		s.awaitNewFinal(10*time.Second, rest...)

		s.Leave(site[0])
		s.Restart(site[0])
		s.requireBehind("at the start", "no_peers", site[0])
		s.await("a peer", time.Minute, func() bool { return len(site[0].Network().NodesAndReaders()) > 0 })
		s.requireBehind("after the start", "no_quorum", site...)

		s.Heal()
		want := rest[0].Ledger().Final().Height
		s.await("a site that vouches", 3*time.Minute, each(site, func(n *Node) bool {
			code, _ := n.Node.Behind(t.Context())
			if got := n.Ledger().Final().Height; code == "" && got < want {
				t.Errorf("%s vouches with final block %d of %d", n, got, want)
			}
			return code == ""
		}))
	})
}

func TestWarningOfNoQuorumEndsWhenTheValidatorsConnect(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newQuick(t, quickConfig(4))
		n, late := s.Nodes[0], s.Nodes[2:]
		for _, other := range late {
			s.Leave(other)
		}
		time.Sleep(2 * time.Second)
		s.requireBehind("with two of four", "no_quorum", n)
		if warningOf(n, "no_quorum").Code == "" {
			t.Errorf("want a warning, got %+v", n.Node.Warnings())
		}
		s.Restart(late...)
		s.await("its peers", time.Minute, func() bool { return len(n.Network().NodesAndReaders()) == 3 })
		if w := warningOf(n, "no_quorum"); w.Code != "" {
			t.Errorf("want no warning with all validators connected, got %+v", w)
		}
	})
}

func TestFollowersLearnOfAQuorumThroughTheirPeers(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newQuick(t, siteConfig())
		near, far := s.Nodes[4], s.Nodes[5]
		s.keepOnly(far, near)
		s.keepOnly(near, s.Nodes[0], far)
		s.keepOnly(s.Nodes[3], s.Nodes[2]) // a validator too
		for range 3 {
			time.Sleep(2 * time.Minute)
			began := time.Now()
			s.requireBehind("at rest", "", s.Nodes...)
			if took := time.Since(began); took > 100*time.Millisecond {
				t.Errorf("want an answer within a few round trips, got %s", took)
			}
		}
		for range 50 {
			s.Record(0)
			time.Sleep(130 * time.Millisecond)
			s.requireBehind("while blocks are made", "", s.Nodes...)
		}
		s.Partition([]int{0, 4, 5})
		time.Sleep(1100 * time.Millisecond)
		s.requireBehind("behind one validator", "no_quorum", near, far)
	})
}

func TestSoleValidatorVouchesAloneAndItsFollowerDoesNot(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(1)
		cfg.Nodes, cfg.Knows = 3, InLine
		s := newQuick(t, cfg)
		s.requireBehind("together", "", s.Nodes...)
		s.Partition([]int{0})
		time.Sleep(2 * time.Minute)
		s.requireBehind("alone", "", s.Nodes[0])
		s.requireBehind("without it", "no_quorum", s.Nodes[1:]...)
	})
}

func TestAbsentValidatorAndWrongClockAreBothNamed(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, ahead := range []time.Duration{time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			s := newQuick(t, quickConfig(4))
			off, wrong := s.Nodes[3], s.Nodes[2]
			s.Leave(off)
			wrong.SetClock(ahead)
			time.Sleep(15 * time.Second)
			s.Record(0)
			time.Sleep(90 * time.Second)
			c := s.Nodes[0].checkNamed("finality")
			named := strings.Contains(c.Detail, string(off.address())) && strings.Contains(c.Detail, "clock of validator "+string(wrong.address()))
			if c.Code != "validator_clocks" || !named || strings.Contains(c.Fix, "recover") || strings.Contains(c.Detail, string(s.Nodes[1].address())) {
				t.Errorf("clock %s ahead: got %+v", ahead, c)
			}
		})
	}
}

func TestNodeNoticesARecoveryThatItLacks(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(2)
		cfg.Nodes = 3
		s := newQuick(t, cfg)
		left, follower := s.Nodes[0], s.Nodes[2]
		s.Leave(s.Nodes[1])
		s.Record(0)
		time.Sleep(90 * time.Second)
		if c := left.checkNamed("finality"); c.Code != "cut_off" || strings.Contains(c.Detail, string(left.address())) {
			t.Errorf("want only the absent validator named, got %+v", c)
		}
		tip := left.Ledger().Tip().Tip
		r := chain.Recovery{Block: tip.Hash, Height: tip.Height, Seq: left.Ledger().Final().Seq + 1, Validators: chain.Validators{left.address(): 1}}
		s.Leave(left)
		left.edit(func(d *node.Directory) error { return d.Recover(r) })
		s.Restart(left)
		s.await("advice to adopt it", 10*time.Minute, func() bool { return follower.checkNamed("finality").Code == "unknown_recovery" })
	})
}
