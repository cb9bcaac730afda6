package sim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// blocksOfARecord is how many blocks a miner without empty blocks makes for one record.
const blocksOfARecord = 7

// idleMiners returns the configuration of a chain with a fixed difficulty, whose nodes have these hash powers.
func idleMiners(powers ...float64) Config {
	p := ToyChain(1)
	p.RetargetWindow = 0
	return Config{Nodes: len(powers), Seed: 1, Chain: p, HashPower: func(i int) float64 { return powers[i] }}
}

func withoutEmptyBlocks(cfg *node.Config) { cfg.MineEmpty = false }

// startIdle starts a network whose nodes make no empty blocks. Each node knows those before it.
func startIdle(t *testing.T, cfg Config) *Sim {
	nodes := cfg.Nodes
	cfg.Nodes = 0
	s := New(t, cfg)
	for range nodes {
		n := s.addNode()
		n.configure = withoutEmptyBlocks
		n.entries = addrsOf(s.Nodes[:n.Index])
	}
	s.Restart(s.Nodes...)
	return s
}

// keepInLine lets each node refuse all but its two neighbours, as firewalls would.
func (s *Sim) keepInLine() {
	for _, n := range s.Nodes {
		for _, other := range s.Nodes {
			if max(n.Index-other.Index, other.Index-n.Index) > 1 {
				must(n.Network().Ban(other.id, 24*time.Hour, "no neighbour"))
			}
		}
	}
}

// requireOneRestingTip requires that all nodes have one tip, and keep it.
func (s *Sim) requireOneRestingTip() {
	s.t.Helper()
	height := s.Height()
	time.Sleep(5 * time.Minute)
	if tips := len(s.Tips()); tips != 1 || s.Height() != height {
		s.t.Fatalf("want one tip that stays at height %d, got %d tips and height %d", height, tips, s.Height())
	}
}

func TestIdleMinersSettleATie(t *testing.T) {
	tier.Need(t, tier.Simulation)
	const slow, instant = 10, 1e6 // a block in a second, and far more quickly than a message travels
	for name, c := range map[string]struct {
		powers []float64
		sides  [][]int // the first node of each takes a record
		line   bool    // each node connects only to the one before it and the one after it
		leaves bool    // the miner of the last side stops before the sides meet
	}{
		"two miners":                        {powers: []float64{slow, slow}, sides: [][]int{{0}, {1}}},
		"five that find blocks at once":     {powers: []float64{instant, instant, instant, instant, instant}, sides: [][]int{{0}, {1}, {2}, {3}, {4}}},
		"a follower between two miners":     {powers: []float64{slow, 0, slow}, sides: [][]int{{0, 1}, {2}}, line: true},
		"only a follower on the other side": {powers: []float64{slow, slow, 0}, sides: [][]int{{0}, {1, 2}}, leaves: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startIdle(t, idleMiners(c.powers...))
				if c.line {
					s.keepInLine()
				}
				s.Partition(c.sides...)
				var records []chain.Hash
				for _, side := range c.sides {
					records = append(records, s.Record(side[0]))
				}
				time.Sleep(2 * time.Minute)
				if len(s.Tips()) != len(c.sides) || !haveSameWork(s.Nodes) {
					t.Fatalf("want a tie of %d tips, got %d", len(c.sides), len(s.Tips()))
				}
				if c.leaves {
					s.Leave(s.Nodes[c.sides[len(c.sides)-1][0]])
				}
				s.Heal()
				_, tied := s.RequireOneTip(time.Minute)
				s.logf("the tie has lasted %v", tied)
				time.Sleep(5 * time.Minute)
				s.requireOneRestingTip()
				s.RequireOnce(records)
			})
		})
	}
}

// falseTie is a ledger that claims another tip with the work of its own.
type falseTie struct{ *ledger.Ledger }

// Tip implements p2p.Ledger.
func (l falseTie) Tip() chain.State {
	tip := l.Ledger.Tip()
	tip.Tip.Hash[0]++
	return tip
}

func TestAFalseTieCostsTenBlocksForEachRecord(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := idleMiners(10)
		cfg.Bad = []Behaviour{{Name: "false tie", Ledger: func(b *Bad) p2p.Ledger { return falseTie{b.ledger} }}}
		s := New(t, cfg)
		miner := s.Nodes[0]
		s.Leave(miner)
		miner.configure = withoutEmptyBlocks
		s.Restart(miner)
		for range 2 {
			want := s.Height() + blocksOfARecord + 10
			s.Record(0)
			s.AwaitHeight(want, time.Hour)
			time.Sleep(time.Hour)
			if s.Height() != want {
				t.Fatalf("want the miner to rest at height %d, got %d", want, s.Height())
			}
		}
	})
}

// With validators, the votes decide between the branches.
func TestIdleValidatorsSettleATie(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, consensus := range []string{"pow", "authority", "stake"} {
		t.Run(consensus, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := scheduleConfig(time.Second)
				cfg.Chain.Consensus = consensus
				if consensus == "stake" {
					cfg.Chain.EpochBlocks, cfg.Chain.MinBond, cfg.Chain.UnbondingBlocks = 20, 1, 40
				}
				s := startIdle(t, cfg)
				time.Sleep(time.Minute)
				s.Partition([]int{0, 1})
				records := []chain.Hash{s.Record(0), s.Record(2)}
				time.Sleep(10 * time.Second)
				if len(s.Tips()) != 2 {
					t.Fatalf("want two branches, got %d", len(s.Tips()))
				}
				s.Heal()
				s.RequireOneTip(time.Minute)
				time.Sleep(time.Minute)
				s.requireOneRestingTip()
				s.RequireOnce(records)
			})
		})
	}
}
