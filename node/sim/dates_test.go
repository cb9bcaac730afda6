package sim

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// awaitReceipt waits for a receipt, with a valid proof of finality if the chain has validators.
func (s *Sim) awaitReceipt(n *Node, id chain.Hash, within time.Duration) (r *chain.Receipt) {
	s.t.Helper()
	s.await("a receipt", within, func() bool {
		r, _ = n.Ledger().Receipt(id)
		return r != nil && (s.cfg.Validators == 0 || s.rules.VerifyFinality(r) == nil)
	})
	return r
}

// stopEmptyBlocks stops all nodes. They start again with --mine-empty=false.
func (s *Sim) stopEmptyBlocks() {
	for _, n := range s.Nodes {
		s.Leave(n)
		n.configure = func(cfg *node.Config) { cfg.MineEmpty = false }
	}
}

func (s *Sim) requireRest() {
	s.t.Helper()
	before := s.Height()
	if time.Sleep(30*time.Second + 2*s.interval()); s.Height() != before {
		s.t.Errorf("want the chain to rest at height %d, got %d", before, s.Height())
	}
}

// TestOneValidatorCannotBackdateARecord fills two of its slots of an outage afterwards.
func TestOneValidatorCannotBackdateARecord(t *testing.T) {
	maintain(t, 4, 4, func(t *testing.T, s *Sim) {
		s.stopEmptyBlocks()
		time.Sleep(100 * time.Second)
		liar, p := s.Nodes[0], s.cfg.Chain
		made, tx := uint64(time.Now().UnixMilli()), s.sign(unsignedRecord(1, "new"))
		liar.edit(func(d *node.Directory) error {
			for _, txs := range [][]*chain.Transaction{{tx}, nil} {
				tip := d.Ledger().Tip()
				slot, _ := p.NextSlot(p.Validators, liar.address(), tip.Tip.Timestamp)
				h := tip.NextHeader(liar.address(), "", slot)
				h.TxCount, h.TxRoot = chain.TxSummary(txs)
				h.Sign(liar.seed())
				must(d.Ledger().AddBlocks(chain.Source{Origin: chain.FromImport}, chain.NewBlock(h, txs)))
			}
			return nil
		})
		quiet := liar.configure
		for _, n := range s.Nodes {
			n.configure = func(cfg *node.Config) { cfg.Mine = false }
		}
		s.Restart(s.Nodes...)
		time.Sleep(15 * time.Second) // all have the old tip, and time to vote
		producer := s.Nodes[1]
		s.Leave(producer)
		producer.configure = quiet
		s.Restart(producer)
		if r := s.awaitReceipt(liar, tx.ID(), 30*time.Second); r.Tip.Timestamp < made {
			t.Errorf("the receipt is dated %d ms before the record", made-r.Tip.Timestamp)
		}
		s.requireRest()
	})
}

func TestQuietChainMakesTheBlocksOfAReceipt(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for name, row := range map[string]struct {
		consensus  string
		interval   time.Duration
		validators int
		blocks     uint64
	}{
		"turns":                {"authority", time.Second, 4, 1},
		"long turns":           {"authority", time.Minute, 4, 1},
		"work with validators": {"pow", time.Second, 4, 1},
		"work":                 {"pow", time.Second, 0, 6},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := scheduleConfig(row.interval)
				cfg.Chain.Consensus, cfg.Validators = row.consensus, row.validators
				s := New(t, cfg)
				s.stopEmptyBlocks()
				s.Restart(s.Nodes...)
				time.Sleep(20*time.Second + row.interval) // in a long turn, the first block is late
				r := s.awaitReceipt(s.Nodes[0], s.Record(0), 5*time.Second+row.interval)
				time.Sleep(10 * time.Second)
				if s.requireRest(); s.Height() != r.Header.Height+row.blocks {
					t.Errorf("want %d blocks after block %d, got height %d", row.blocks, r.Header.Height, s.Height())
				}
			})
		})
	}
}

func TestSlowClockOfTheOnlyMinerIsReported(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := scheduleConfig(time.Second)
		cfg.Chain.Consensus, cfg.Nodes, cfg.Validators, cfg.HashPower = "pow", 2, 1, powers(0, 0.5)
		s := New(t, cfg)
		s.awaitNewFinal(time.Minute, s.Nodes...)
		s.Nodes[1].SetClock(-13 * time.Second)
		s.await("a failed check", 2*time.Minute, func() bool { return !s.Nodes[0].checkNamed("finality").OK })
		if c := s.Nodes[0].checkNamed("finality"); !strings.Contains(c.Detail, "validators accept at most 10s") || !strings.Contains(c.Fix, "clock") {
			t.Errorf("want the late block and what to do, got %+v", c)
		}
		s.Nodes[1].SetClock(0)
		s.awaitNewFinal(30*time.Second, s.Nodes...)
	})
}

// TestEveryNodeProvesTheSameDate asks a node that was offline, and a new one after the signer has retired.
func TestEveryNodeProvesTheSameDate(t *testing.T) {
	maintain(t, 3, 1, func(t *testing.T, s *Sim) {
		s.Leave(s.Nodes[2])
		dates := map[chain.Hash]uint64{}
		for range 3 {
			id := s.Record(0)
			dates[id] = s.awaitReceipt(s.Nodes[0], id, 5*time.Second).Tip.Timestamp
			time.Sleep(5 * time.Second)
		}
		s.Restart(s.Nodes[2])
		s.setPower(s.Nodes, s.Nodes[1], 1)
		s.setPower(s.Nodes, s.Nodes[0], 0)
		s.Join()
		for id, want := range dates {
			s.await("the first date", 10*time.Second, each(s.Nodes, func(n *Node) bool { return s.awaitReceipt(n, id, time.Minute).Tip.Timestamp == want }))
		}
		s.await("no gap", 10*time.Second, each(s.Nodes, func(n *Node) bool { return len(must(n.Node.Store().Finality().Gaps(1))) == 0 }))
		for _, n := range s.Nodes {
			s.requireNoPenalty(n)
		}
	})
}
