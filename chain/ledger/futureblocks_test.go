package ledger_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestBlockOneSecondEarlyIsAcceptedWhenItIsDue(t *testing.T) {
	w := newWorld(t)
	s := w.states["g"]
	ahead := uint64(w.now.UnixMilli()) + w.rules.Params.MaxAheadMS() + 1000
	w.seal("early", s, s.NextHeader(addressOf(w.rules, "miner"), "", ahead), nil)
	s = w.states["early"]
	w.seal("child", s, s.NextHeader(addressOf(w.rules, "miner"), "", ahead+1000), nil)
	for _, name := range []string{"early", "child", "early"} {
		if err := w.gossip(name); !errors.Is(err, chain.ErrFuture) {
			t.Fatalf("%s: want ErrFuture, got %v", name, err)
		}
	}
	if n := w.ledger.FutureBlocks().Len(); n != 2 {
		t.Errorf("want 2 blocks kept, got %d", n)
	}
	for _, name := range []string{"early", "child"} {
		w.now = w.now.Add(999 * time.Millisecond)
		b, _, next := w.ledger.DueBlock()
		if want := w.now.Add(time.Millisecond); b != nil || !next.Equal(want) {
			t.Fatalf("want %s to be due at %s, got %v, %s", name, want, b, next)
		}
		w.now = next
		b, src, _ := w.ledger.DueBlock()
		if b == nil || w.names[b.Hash] != name || src != fromPeer {
			t.Fatalf("want %s from its peer, got %v, %v", name, b, src)
		}
		if _, err := w.ledger.AddBlocks(src, b); err != nil {
			t.Fatal(err)
		}
	}
	w.requireBest("g early child")
}

func TestChildOfAnEarlyBlockIsExplainedAsAnOrphan(t *testing.T) {
	w := newWorld(t)
	s := w.states["g"]
	ahead := uint64(w.now.UnixMilli()) + w.rules.Params.MaxAheadMS() + 1000
	w.seal("early", s, s.NextHeader(addressOf(w.rules, "miner"), "", ahead), nil)
	w.grow("child", "early")
	if err := w.gossip("early"); !errors.Is(err, chain.ErrFuture) {
		t.Fatal(err)
	}
	results, err := w.ledger.Explain(w.blocks["child"].Raw())
	if err != nil || !slices.ContainsFunc(results, func(r chain.RuleResult) bool { return r.Rule == chain.RulePrevHash && !r.OK }) {
		t.Errorf("want an unknown parent, got %+v, %v", results, err)
	}
}

func TestBlockFarAheadOfTheClockIsNotKept(t *testing.T) {
	w := newWorld(t)
	s := w.states["g"]
	ahead := uint64(w.now.UnixMilli()) + w.rules.Params.MaxAheadMS() + uint64(10*time.Minute/time.Millisecond)
	w.seal("last", s, s.NextHeader(addressOf(w.rules, "miner"), "", ahead), nil)
	w.seal("late", s, s.NextHeader(addressOf(w.rules, "miner"), "", ahead+1), nil)
	for _, name := range []string{"late", "last"} {
		if err := w.gossip(name); !errors.Is(err, chain.ErrFuture) {
			t.Fatalf("want ErrFuture, got %v", err)
		}
	}
	w.now = w.now.Add(11 * time.Minute)
	if b, _, _ := w.ledger.DueBlock(); b == nil || w.names[b.Hash] != "last" {
		t.Errorf("want the block that was due in ten minutes, got %v", b)
	}
	if b, _, next := w.ledger.DueBlock(); b != nil || !next.IsZero() {
		t.Errorf("want no other block, got %v, due at %s", b, next)
	}
}

// TestBlocksAheadOfASetBackClock sets the clock back after the ledger accepted blocks that no
// other node accepts yet. The ledger reverts them, continues without them, and adds them again
// when they are due.
func TestBlocksAheadOfASetBackClock(t *testing.T) {
	w := newWorld(t)
	right := w.now
	w.grow("a", "g")
	if err := w.gossip("a"); err != nil {
		t.Fatal(err)
	}
	w.now = right.Add(2 * time.Hour)
	parent := "a"
	for i := range 2*32 + 3 { // more than one step of Revert
		s := w.states[parent]
		name := fmt.Sprint("early", i)
		var txs []*chain.Transaction
		if i == 0 {
			txs = []*chain.Transaction{w.pay("alice", "bob", 0, 1)}
		}
		w.seal(name, s, s.NextHeader(addressOf(w.rules, "miner"), "", uint64(w.now.UnixMilli())+uint64(i)), txs)
		if err := w.gossip(name); err != nil {
			t.Fatal(err)
		}
		parent = name
	}
	if _, next, err := w.ledger.FutureBlocks().LastDueBlock(); next != nil || err != nil {
		t.Fatalf("want nothing ahead of the clock, got %+v, %v", next, err)
	}
	early := w.best()

	w.now = right
	if _, _, err := w.ledger.Template(addressOf(w.rules, "miner"), ""); !errors.Is(err, chain.ErrFuture) {
		t.Errorf("a template that no node accepts: want ErrFuture, got %v", err)
	}
	due, next, err := w.ledger.FutureBlocks().LastDueBlock()
	if err != nil || w.names[due.Hash] != "a" || next == nil || w.names[next.Hash] != "early0" {
		t.Fatalf("want a, then early0, got %s, %+v, %v", w.names[due.Hash], next, err)
	}
	if err := w.ledger.FutureBlocks().Revert(); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g a")
	if n := len(w.ledger.Transactions().TransactionIDs(10)); n != 1 {
		t.Errorf("want the reverted transaction in the pool, got %d", n)
	}
	if _, _, err := w.ledger.Template(addressOf(w.rules, "miner"), ""); err != nil {
		t.Errorf("a template on the remaining chain: %v", err)
	}
	if err := w.gossip("early0"); !errors.Is(err, chain.ErrFuture) {
		t.Errorf("a reverted block before its time: want ErrFuture, got %v", err)
	}
	w.grow("b", "a")
	if err := w.gossip("b"); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g a b")

	w.now = right.Add(2 * time.Hour)
	for b, src, _ := w.ledger.DueBlock(); b != nil; b, src, _ = w.ledger.DueBlock() {
		if _, err := w.ledger.AddBlocks(src, b); err != nil {
			t.Fatal(err)
		}
	}
	w.requireBest(early)
}
