package sim

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/group/recovery"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// makeReopening stops a node, and makes the file with which some validators continue its ended ledger.
func (s *Sim) makeReopening(maker *Node, validators ...*Node) *recovery.File {
	s.Leave(maker)
	powers := chain.Validators{}
	for _, n := range validators {
		powers[n.address()] = 1
	}
	d := must(node.OpenDirectory(maker.config(), node.ReadOnly))
	raw, err := d.MakeReopeningRecovery(s.t.Context(), powers, func(time.Time) {})
	if err := errors.Join(err, d.Close()); err != nil {
		s.t.Fatalf("%s: %v", maker, err)
	}
	return must(recovery.Parse(raw))
}

func TestReopenedLedgerGoesOnWithoutANodeThatLacksTheFile(t *testing.T) {
	forEachEnding(t, 1, func(t *testing.T, mode rulesMode, seed uint64) {
		s := newEndingLedger(t, mode, seed, nil)
		last := s.end()
		safe, unaware := s.Nodes[:3], s.Nodes[3]
		f := s.makeReopening(safe[0], safe...)
		s.Restart(safe[0])
		s.requireArchive(safe[0], last)

		s.adoptOneByOne(safe, f, 5*time.Second)
		s.await("a warning about the recovery", 2*time.Minute, func() bool {
			return slices.ContainsFunc(unaware.Node.Warnings(), func(c node.Check) bool { return c.Code == "unknown_recovery" })
		})
		s.requireGoingOnAt(safe)
		if got := s.requireEnd(unaware); got != last {
			t.Fatalf("want the last block %+v at the node without the file, got %+v", last, got)
		}
		if err := unaware.Node.SubmitTransaction(t.Context(), s.sign(unsignedRecord(1, "too late"))); !errors.Is(err, ending.ErrEnded) {
			t.Errorf("want a record refused by the node without the file, got %v", err)
		}

		s.adoptOneByOne([]*Node{unaware, s.addHeir()}, f, time.Second)
		s.requireGoingOn()
		s.CheckAll()
		s.voteToEnd(safe...)
		s.requireEnd(s.Running()...)
	})
}

func TestValidatorThatMissedTheEndAdoptsItsReopening(t *testing.T) {
	forEachEnding(t, 1, func(t *testing.T, mode rulesMode, seed uint64) {
		s := newEndingLedger(t, mode, seed, nil)
		s.Leave(s.Nodes[3])
		s.voteToEnd(s.Nodes[:3]...)
		s.requireEnd(s.Nodes[:3]...)
		f := s.makeReopening(s.Nodes[0], s.Nodes[0], s.Nodes[3])
		s.adoptOneByOne(s.Nodes, f, time.Second)
		s.requireGoingOn()
		s.CheckAll()
	})
}

func TestReopeningIgnoresStoredBlocksAboveTheEnd(t *testing.T) {
	forEachEnding(t, 1, func(t *testing.T, mode rulesMode, seed uint64) {
		s := newEndingLedger(t, mode, seed, nil)
		last := s.end()
		s.growAboveEnd(s.Nodes[0])
		f := s.makeReopening(s.Nodes[0], s.Nodes...)
		if f.Height != last.Height+1 {
			t.Fatalf("want a recovery at block %d, got %d", last.Height+1, f.Height)
		}
		s.adoptOneByOne(s.Nodes, f, time.Second)
		s.requireGoingOn()
		s.CheckAll()
	})
}

func TestAnyNodeReopensAMinedChain(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, Config{Nodes: 4, Validators: 3, Seed: 1, HashPower: EqualPower(1), Chain: chainEvery(2 * time.Second)})
		s.awaitNewFinal(time.Minute, s.Nodes...)
		s.voteToEnd(s.Nodes[:3]...)
		s.await("the end", 10*time.Minute, each(s.Nodes, hasEnded))
		s.adoptOneByOne(s.Nodes, s.makeReopening(s.Nodes[3], s.Nodes[:2]...), time.Second)
		s.requireGoingOn()
	})
}
