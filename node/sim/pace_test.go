package sim

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// paces says which validators have a pace of one second.
type paces string

const (
	noPace     paces = "no-pace"
	allPaced   paces = "all-paced"
	oneUnpaced paces = "one-unpaced"
)

// of returns the pace of the node with an index.
func (p paces) of(index int) time.Duration {
	if p == noPace || p == oneUnpaced && index == 1 {
		return 0
	}
	return time.Second
}

// spendBurst gives a ledger under rules 2 more small pairs than a pace lets through at once, unless it has no pace.
func (p paces) spendBurst(s *Sim, validators []*Node) {
	if p == noPace {
		return
	}
	const pairs = 1020
	time.Sleep(3 * time.Second) // Each block takes a millisecond of the past.
	everybody := cartel{s, validators, s.t.Context()}
	state := everybody.ledger().Tip()
	from := nowMS() - 2*pairs - 10
	var blocks []*chain.Block
	for i := range uint64(pairs) {
		record := s.sign(unsignedRecord(1<<41+i, "burst"))
		for _, b := range everybody.branchOn(state, 2-int(state.Tip.Height%2), from, "", 0, record) {
			blocks = append(blocks, b)
			state = state.Extend(&b.Header)
		}
	}
	everybody.deliver(blocks)
	s.await("the burst to be final", 10*time.Second, each(s.Running(), func(n *Node) bool { return n.Ledger().Final().Height >= state.Tip.Height }))
}

// newPaced starts four validators that have no burst left. Three records of halfBlock make a backlog.
func newPaced(t *testing.T, p paces) *Sim {
	cfg := quickConfig(4)
	cfg.Chain.MaxBlockBytes = 40_000
	cfg.Chain.MaxDataBytes = halfBlock
	s := newResting(t, pairRules, cfg, func(i int, c *node.Config) { c.Pace = p.of(i) })
	p.spendBurst(s, s.Nodes)
	return s
}

// steadyLoad submits 20 records a second for ten seconds. It returns their waits, ascending, and the pairs of a second.
func (s *Sim) steadyLoad(writers int) (took []time.Duration, pairs float64) {
	before, began := s.Height(), time.Now()
	took, ids := s.stream(writers, 200, 50*milli)
	pairs = float64(s.Height()-before) / 2 / time.Since(began).Seconds()
	s.requireInnocent(ids)
	return took, pairs
}

func TestPaceMakesOnePairASecond(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newPaced(t, allPaced)
		before := s.Height()
		took, pairs := s.steadyLoad(4)
		if pairs > 1.1 || took[len(took)/2] > 700*milli {
			t.Errorf("want at most 1.1 pairs a second and a median wait of 0.7 s, got %.2f and %s", pairs, took[len(took)/2])
		}
		store := s.Nodes[0].Ledger().Store()
		for height := before + 1; height <= s.Height(); height++ {
			if by := must(store.Block(must(store.HashAt(height)))).Miner; by != s.cfg.Chain.Validators.PairOwner(height) {
				t.Errorf("%s has stepped in at height %d", by, height)
			}
		}

		s.Leave(s.Nodes[3])
		s.stream(3, 30, 50*milli) // It uses up what the rest has saved.
		took, pairs = s.steadyLoad(3)
		if longest := took[len(took)-1]; pairs > 1.1 || longest > 2500*milli {
			t.Errorf("with a dead owner, want at most 1.1 pairs a second and waits of at most 2.5 s, got %.2f and %s", pairs, longest)
		}
	})
}

func TestOrdersAndBacklogsDoNotWaitForThePace(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newPaced(t, allPaced)
		first := s.Nodes[0]
		// waitOf returns how long transactions take that arrive while a record waits for the pace.
		waitOf := func(txs ...*chain.Transaction) time.Duration {
			s.stream(1, 30, 50*milli)
			s.Record(0)
			time.Sleep(100 * milli)
			before, began := s.Height(), time.Now()
			first.Node.SubmitTransactions(t.Context(), txs...)
			for first.Ledger().Final().Height == before {
				time.Sleep(milli)
			}
			return time.Since(began)
		}
		nonce := must(first.Ledger().Account(first.address())).NextNonce
		order := chain.Transaction{To: chain.SystemAddress, Data: chain.ProposeOrder(first.address(), 2), Nonce: nonce}
		if took := waitOf(s.rules.Sign(order, first.seed())); took > 100*milli {
			t.Errorf("an order has waited for %s", took)
		}
		if took := waitOf(append(s.fullBlock(1), s.fullBlock(2)...)...); took > 100*milli {
			t.Errorf("over half a block of records has waited for %s", took)
		}
		var behindGaps []*chain.Transaction
		for i := range uint64(4) {
			tx, key := unsignedRecord(1<<42+i, s.fullBlock(0)[0].Data)
			tx.Nonce = 1
			behindGaps = append(behindGaps, s.sign(tx, key))
		}
		if took := waitOf(behindGaps...); took < 700*milli {
			t.Errorf("records behind gaps have ended the pace after %s", took)
		}
	})
}

func TestFloodGetsFiveFullBlocksASecondDespiteThePace(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := newSpent(t, func(_ int, c *node.Config) { c.Pace = time.Second })
		if rate := s.floodRate(30); rate < 4.5 || rate > 5.5 {
			t.Errorf("want 5 full blocks a second, got %.1f", rate)
		}
	})
}

// eachPace runs a test with a pace on all validators, and beside one without.
func eachPace(t *testing.T, test func(*testing.T, paces)) {
	tier.Need(t, tier.Simulation)
	for _, p := range []paces{allPaced, oneUnpaced} {
		t.Run(string(p), func(t *testing.T) { test(t, p) })
	}
}

func TestTwinsCannotForkAPacedLedger(t *testing.T) {
	eachPace(t, func(t *testing.T, p paces) { testTwinsOfOneKey(t, tier.Size[uint64](1, 3, 50), pairRules, 0, p) })
}

func TestFaultyProducersCannotCensorAPacedLedger(t *testing.T) {
	l := faultyLedger{"1-of-4", []uint64{1, 1, 1, 1}, 1, nil, 3 * time.Second}
	faults := producerFaults()
	eachPace(t, func(t *testing.T, p paces) {
		for _, fault := range faults[:tier.Size(1, len(faults), len(faults))] {
			t.Run(fault.name, func(t *testing.T) { l.run(t, fault, 1, tier.Size(150, 150, 200), p) })
		}
	})
}

func TestCombinedFaultsCannotStopAPacedLedger(t *testing.T) {
	eachPace(t, func(t *testing.T, p paces) {
		for seed := range tier.Size[uint64](1, 3, 30) {
			validators := []int{4, 4, 4, 7}[seed%4]
			t.Run(fmt.Sprint(seed), func(t *testing.T) { testCombinedFaults(t, pairRules, validators, seed, p) })
		}
	})
}
