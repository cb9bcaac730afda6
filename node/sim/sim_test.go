package sim

import (
	"errors"
	"flag"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// interval is the block interval of ToyChain.
const interval = 10 * time.Second

// ballastBytes count as live memory in long runs. So small networks collect garbage less often.
const ballastBytes = 128 << 20

// TestMain uses one processor, because a synctest bubble is twice as fast on one as on two.
func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(300)
	var ballast []byte
	if tier.Asked(tier.Long) {
		flag.Parse()
		useHugePages(spreadBytes())
		ballast = make([]byte, ballastBytes)
	}
	code := m.Run()
	runtime.KeepAlive(ballast)
	os.Exit(code)
}

func numbers(from, to int) []int {
	var list []int
	for i := from; i < to; i++ {
		list = append(list, i)
	}
	return list
}

// unequal gives the first nodes the hash powers 10, 5, 3.3, 2.5, … The others do not mine.
func unequal(miners int) func(int) float64 {
	return func(i int) float64 {
		if i >= miners {
			return 0
		}
		return 10 / float64(i+1)
	}
}

// powers gives each node its own hash power.
func powers(list ...float64) func(int) float64 { return func(i int) float64 { return list[i] } }

// TestPartitionHeals checks the main claim. Soon after a partition, all nodes have the same
// tip, and the chain has every record once.
func TestPartitionHeals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 5, Seed: 1, HashPower: unequal(3)})
		time.Sleep(time.Minute)
		records := []chain.Hash{s.Record(0, 4)}
		s.Partition([]int{0, 3})
		records = append(records, s.Record(0), s.Record(4))
		time.Sleep(2 * time.Minute)
		if len(s.Tips()) != 2 {
			t.Errorf("want a tip in each part, got %d", len(s.Tips()))
		}
		s.Heal()
		s.RequireOneTip(2 * interval)
		s.RequireOnce(records)
		s.CheckAll()
	})
}

func TestRepeatedPartitionsHeal(t *testing.T) {
	tier.Need(t, tier.Long) // TestPartitionHeals has one partition
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 12, Seed: 1, HashPower: unequal(6)})
		time.Sleep(2 * time.Minute)
		var records []chain.Hash
		for _, group := range [][]int{{0, 6, 7}, {0, 2, 4, 6, 8, 10}, numbers(0, 11)} {
			records = append(records, s.Record(0, 11))
			s.Partition(group)
			time.Sleep(time.Minute)
			records = append(records, s.Record(0), s.Record(11))
			time.Sleep(2 * time.Minute)
			s.Heal()
			took, tied := s.RequireOneTip(2 * interval)
			s.logf("one tip %v after the partition and a tie of %v, height %d", took, tied, s.Height())
		}
		if s.Nodes[1].follower.deepestReorg() == 0 {
			t.Error("want reorgs in the smaller part, got none")
		}
		s.RequireOnce(records)
		s.CheckAll()
	})
}

// TestRequireOneTipFailsOnForkAndTie checks that neither different tips nor an endless tie
// count as one tip.
func TestRequireOneTipFailsOnForkAndTie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		params := ToyChain(10)
		params.RetargetWindow = 0
		s := New(t, Config{Nodes: 2, Seed: 1, Chain: params})
		s.Partition([]int{0})
		for _, n := range s.Nodes {
			s.Mine(n, 1)
		}
		if took, tied, one := s.awaitOneTip(2 * interval); one || took != 0 || tied != maxTied*interval {
			t.Errorf("want a tie of %d intervals, got %v, a tie of %v, one tip: %v", maxTied, took, tied, one)
		}
		s.Mine(s.Nodes[0], 1)
		if took, tied, one := s.awaitOneTip(2 * interval); one || took != 2*interval || tied != 0 {
			t.Errorf("want two intervals of different tips, got %v, a tie of %v, one tip: %v", took, tied, one)
		}
		s.Heal()
		s.RequireOneTip(2 * interval)
	})
}

func TestLateNodeCatchesUp(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 5, Seed: 2, HashPower: EqualPower(10)})
		time.Sleep(30 * time.Minute)
		n := s.Join()
		s.RequireOneTip(2 * interval)
		if height := n.Ledger().Tip().Tip.Height; height < 100 {
			t.Errorf("want about 180 blocks, got %d", height)
		}
		s.Leave(n)
		time.Sleep(5 * time.Minute)
		s.Restart(n)
		s.RequireOneTip(2 * interval)
		s.CheckAll()
	})
}

func TestPowerCutLosesNoBlock(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 5, Seed: 3, HashPower: EqualPower(10)})
		time.Sleep(time.Minute)
		for i := range 8 {
			n := s.Nodes[i%4]
			time.Sleep(time.Duration(s.rng.ExpFloat64() * float64(interval)))
			before := n.Ledger().Tip()
			s.Crash(n)
			time.Sleep(time.Duration(s.rng.ExpFloat64() * float64(time.Minute)))
			s.Restart(n)
			if after := n.Ledger().Tip(); after.Work.Cmp(before.Work) < 0 {
				t.Errorf("want at least the work %s from before the power cut, got %s", before.Work, after.Work)
			}
			s.RequireOneTip(2 * interval)
		}
		s.CheckAll()
	})
}

func TestChainSurvivesPowerCutOfAllNodes(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 5, Seed: 4, HashPower: EqualPower(10)})
		time.Sleep(5 * time.Minute)
		height := s.Height()
		for _, n := range s.Nodes {
			s.Crash(n)
		}
		time.Sleep(time.Hour)
		s.Restart(s.Nodes...)
		s.RequireOneTip(2 * interval)
		time.Sleep(5 * time.Minute)
		if s.Height() < height+5 {
			t.Errorf("want the chain to grow from %d, got %d", height, s.Height())
		}
		s.RequireOneTip(2 * interval)
		s.CheckAll()
	})
}

func TestNodesAgreeOverLossyLinks(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{
			Nodes: 8, Seed: 6, HashPower: EqualPower(10), Loss: 0.02,
			Bandwidth: func(int) simnet.Bandwidth { return simnet.Bandwidth{Up: 5e6, Down: 5e6} },
		})
		for range 5 {
			time.Sleep(3 * time.Minute)
			s.RequireOneTip(2 * interval)
		}
		s.CheckAll()
	})
}

func TestNodesReconnectAfterResets(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 8, Seed: 7, Dials: 2, HashPower: EqualPower(10)})
		for range 5 {
			time.Sleep(time.Minute)
			for _, n := range s.Nodes {
				n.Machine.ResetConnections()
			}
			time.Sleep(interval)
			s.RequireOneTip(2 * interval)
		}
		s.CheckAll()
	})
}

// TestNodeMinesAloneWithoutItsFormerPeer restarts a node that remembers a peer which never
// comes back. A bootstrap entry with the node's own address changes nothing.
func TestNodeMinesAloneWithoutItsFormerPeer(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for name, entriesOf := range map[string]func(*Node) []string{
		"no entries":      func(*Node) []string { return nil },
		"its own address": func(n *Node) []string { return []string{strings.Split(n.Addr(), "/p2p/")[0]} },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := New(t, Config{Nodes: 2, Knows: InLine, Seed: 1, HashPower: EqualPower(1)}) // the second dials the first
				former, n := s.Nodes[0], s.Nodes[1]
				s.AwaitHeight(3, 10*time.Minute)
				s.Leave(former)
				s.Leave(n)
				n.entries, n.waits = entriesOf(n), true
				s.Restart(n)
				height := s.Height()
				time.Sleep(30 * time.Second)
				if state := n.Node.Miner().State(); state.Mining || !strings.Contains(state.Reason, "known peer") {
					t.Errorf("want the miner to wait for a known peer at first, got %+v", state)
				}
				s.AwaitHeight(height+3, 5*time.Minute)
			})
		})
	}
}

// runCopy starts a node with a copy of original's data directory, including the key.
func (s *Sim) runCopy(original *Node, known ...*Node) *Node {
	s.t.Helper()
	synctest.Wait()
	n := s.addNode()
	n.id, n.disk, n.entries = original.id, original.disk.CrashClone(vfs.CrashCloneCfg{}), addrsOf(known)
	n.configure = original.configure
	s.start(n)
	return n
}

func (n *Node) checkNamed(name string) node.Check {
	checks := n.Node.Checks()
	return checks[slices.IndexFunc(checks, func(c node.Check) bool { return c.Name == name })]
}

// TestCopyOfNodeStaysDisconnected runs a node, its copy and a third node. No node is banned,
// and the original and the third node agree. The copy reports the problem, and does not mine
// until the original is gone.
func TestCopyOfNodeStaysDisconnected(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 2, Seed: 1, HashPower: EqualPower(10)})
		original, third := s.Nodes[0], s.Nodes[1]
		s.AwaitHeight(10, 10*time.Minute)
		copied := s.runCopy(original, original, third)
		time.Sleep(10 * time.Second)
		if c := copied.checkNamed("identity"); c.OK || !strings.Contains(c.Detail, "move node.key") {
			t.Errorf("want the identity check of the copy to fail, got %+v", c)
		}
		if state := copied.Node.Miner().State(); state.Mining || !strings.Contains(state.Reason, "this node's key") {
			t.Errorf("want a paused miner in the copy, got %+v", state)
		}
		height := copied.Ledger().Tip().Tip.Height
		time.Sleep(20 * time.Minute)
		if now := copied.Ledger().Tip().Tip.Height; now != height {
			t.Errorf("want the copy to stay at height %d, got %d", height, now)
		}
		s.requireNoPenalty(third)
		if got := original.Ledger().Tip().Tip.Height; got < height+60 {
			t.Errorf("want the original to reach at least height %d, got %d", height+60, got)
		}
		s.requireSameTip(original, third)

		s.Leave(original)
		time.Sleep(3 * time.Minute)
		if c := copied.checkNamed("identity"); !c.OK {
			t.Errorf("want the copy connected without the original, got %+v", c)
		}
		s.requireSameTip(copied, third)
		s.Restart(original)
		time.Sleep(7 * time.Minute)
		if a, b := original.checkNamed("identity"), copied.checkNamed("identity"); a.OK || !b.OK {
			t.Errorf("want the identity check to fail only at the node that came last, got %+v and %+v", a, b)
		}
		s.requireSameTip(copied, third)
	})
}

// TestTwoNodesWithOneKeyAreNotPenalized connects a third node to both. The two cannot reach
// each other. The third node sees one peer with two chains, and follows the heavier one.
func TestTwoNodesWithOneKeyAreNotPenalized(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 2, Seed: 1, HashPower: powers(20, 0, 10), Chain: ToyChain(20)})
		original, third := s.Nodes[0], s.Nodes[1]
		original.configure = func(cfg *node.Config) {
			cfg.Libp2p = append(cfg.Libp2p, func(host *libp2p.Config) error {
				if !original.id.MatchesPrivateKey(host.PeerKey) {
					return errors.New("the probe for a copy cannot connect")
				}
				return nil
			})
		}
		s.Leave(original)
		s.Restart(original)
		s.AwaitHeight(10, 10*time.Minute)
		copied := s.runCopy(original, third)
		time.Sleep(30 * time.Minute)
		s.requireNoPenalty(third)
		copied.Power.Set(0)
		time.Sleep(2 * time.Minute) // until no two blocks have equal work
		original.Power.Set(0)
		time.Sleep(2 * time.Minute)
		heaviest := max(original.Ledger().Tip().Tip.Height, copied.Ledger().Tip().Tip.Height)
		if got := third.Ledger().Tip().Tip.Height; got < heaviest {
			t.Errorf("want the third node at height %[2]d or above, got %[1]d", got, heaviest)
		}
		s.requireSameTip(original, copied)
	})
}

// requireNoPenalty checks that n has neither penalized nor banned a peer.
func (s *Sim) requireNoPenalty(n *Node) {
	s.t.Helper()
	if bans := n.Network().Bans(); len(bans) > 0 {
		s.t.Errorf("%s: want no bans, got %+v", n, bans)
	}
	for _, p := range n.Network().Peers() {
		for _, e := range p.Events {
			if e.Event == reputation.EventPenalized {
				s.t.Errorf("%s: want no penalty, got %+v", n, e)
			}
		}
	}
}

// requireSameTip waits up to a minute until a and b have the same tip.
func (s *Sim) requireSameTip(a, b *Node) {
	s.t.Helper()
	for range 60 {
		if a.Ledger().Tip().Tip.Hash == b.Ledger().Tip().Tip.Hash {
			return
		}
		time.Sleep(time.Second)
	}
	s.t.Errorf("want one tip, got %s at height %d and %s at height %d", a, a.Ledger().Tip().Tip.Height, b, b.Ledger().Tip().Tip.Height)
}
