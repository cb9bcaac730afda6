package sim

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// halfBlock is the data of a record of which two fill a block of newSpent.
const halfBlock = 7400

// newSpent starts four validators under rules 2, and gives them more full blocks than their allowance holds. Blocks are
// as small as they can be while a lone record still costs only a fifth of one.
func newSpent(t *testing.T, configure func(int, *node.Config)) *Sim {
	const pairs = 1100
	cfg := quickConfig(4)
	cfg.Chain.MaxBlockBytes = 16_000
	cfg.Chain.MaxDataBytes = halfBlock
	s := newResting(t, pairRules, cfg, configure)
	everybody := cartel{s, s.Nodes, t.Context()}
	state := everybody.ledger().Tip()
	from := nowMS() - 2*pairs - 10
	var blocks []*chain.Block
	for i := range uint64(pairs) {
		for _, b := range everybody.branchOn(state, 2-int(state.Tip.Height%2), from, "", 0, s.fullBlock(i)...) {
			blocks = append(blocks, b)
			state = state.Extend(&b.Header)
		}
	}
	everybody.deliver(blocks)
	s.await("the full blocks to be final", time.Second, each(s.Nodes, func(n *Node) bool { return n.Ledger().Final().Height >= state.Tip.Height }))
	return s
}

// fullBlock returns the records of a full block. They differ for each number.
func (s *Sim) fullBlock(number uint64) []*chain.Transaction {
	data := strings.Repeat("x", halfBlock)
	return []*chain.Transaction{s.sign(unsignedRecord(1<<40+2*number, data)), s.sign(unsignedRecord(1<<40+2*number+1, data))}
}

// floodRate returns how many full blocks a second a backlog of so many gets.
func (s *Sim) floodRate(count uint64) float64 {
	began := time.Now()
	for i := range count {
		s.Nodes[0].Node.SubmitTransactions(s.t.Context(), s.fullBlock(nowMS()+i)...)
	}
	s.await("an empty pool", time.Minute, each(s.Nodes[:1], func(n *Node) bool { return n.Ledger().Pool().Len() == 0 }))
	return float64(count) / time.Since(began).Seconds()
}

func TestSpentAllowanceSlowsAFloodButNotASteadyWriter(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newSpent(t, nil)
		if rate := s.floodRate(30); rate < 4.5 || rate > 5.5 {
			t.Errorf("want 5 full blocks a second, got %.1f", rate)
		}
		took, ids := s.stream(3, 60, 50*milli)
		if took[30] > 20*milli {
			t.Errorf("want receipts within 20 ms in the median, got %s", took[30])
		}
		s.requireInnocent(ids)
	})
}

func TestValidatorsWithDifferentPacesKeepTheirTurns(t *testing.T) {
	tier.Need(t, tier.Long)
	synctest.Test(t, func(t *testing.T) {
		s := newSpent(t, func(i int, c *node.Config) { c.BlocksPerSlot = []uint64{0, 1, 0, 4}[i] })
		before := s.Height()
		took, ids := s.stream(3, 300, 50*milli)
		if longest := took[len(took)-1]; longest < 100*milli || longest > 300*milli {
			t.Errorf("want the slowest receipt to wait for about a slot, got %s", longest)
		}
		store := s.Nodes[0].Ledger().Store()
		for height := before + 1; height <= s.Height(); height++ {
			if by := must(store.Block(must(store.HashAt(height)))).Miner; by != s.cfg.Chain.Validators.PairOwner(height) {
				t.Errorf("%s has stepped in at height %d", by, height)
			}
		}
		s.requireInnocent(ids)
	})
}

// fill makes full blocks with timestamps above from, as far as the rules allow.
func (c cartel) fill(from uint64) {
	if len(c.branch(2, from, "", 0)) == 2 {
		c.deliver(c.branch(2, from, "", 0, c.fullBlock(nowMS())...))
	}
}

// The faulty validator ignores the allowance, and keeps the others in debt with full blocks that leave out their records.
func TestFaultyProducerCannotCensorWithTheDebt(t *testing.T) {
	tier.Need(t, tier.Simulation)
	faults := []producerFault{
		{name: "uses-every-right-at-once", step: func(c cartel) { c.fill(stale()) }},
		{name: "dates-ahead", step: func(c cartel) { c.fill(nowMS() + 90) }},
		{name: "holds-its-turn", step: func(c cartel) {
			if c.turn() > 0 {
				waits.Sleep(c.ctx, 680*milli)
			}
			c.fill(nowMS() - 10)
		}},
		{name: "displaces-honest-blocks", step: func(c cartel) {
			c.fill(stale())
			c.displace(stale())
		}},
	}
	for _, fault := range faults[:tier.Size(1, len(faults), len(faults))] {
		t.Run(fault.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newSpent(t, func(i int, c *node.Config) { c.Mine = i < 3 })
				before := s.Height()
				stop := s.abuse(s.Nodes[3:], fault.step)
				took, ids := s.stream(3, tier.Size(100, 200, 200), 33*milli)
				stop()
				if longest := took[len(took)-1]; longest > 3*time.Second {
					t.Errorf("want each receipt within 3 s, got up to %s", longest)
				}
				if full := s.fullBlocksAfter(before); full < 3 {
					t.Errorf("want the faulty validator's full blocks to count, but only %d are in the chain", full)
				}
				s.requireInnocent(ids)
			})
		})
	}
}

// fullBlocksAfter counts the full blocks of the first node's chain above a height.
func (s *Sim) fullBlocksAfter(height uint64) (count int) {
	l := s.Nodes[0].Ledger()
	for h := height + 1; h <= l.Final().Height; h++ {
		if len(must(l.Store().Block(must(l.Store().HashAt(h)))).Raw()) > 2*halfBlock {
			count++
		}
	}
	return count
}
