package ledger_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestChildOfACheckedBlockIsRelayedBeforeTheParentIsStored checks that a slow disk does not
// delay gossip. The ledger still stores no block without its parent.
func TestChildOfACheckedBlockIsRelayedBeforeTheParentIsStored(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b", nil)
	a, b := w.fresh("a"), w.fresh("b")
	if err := w.ledger.CheckBlock(fromPeer, b); !errors.Is(err, chain.ErrUnknownParent) {
		t.Fatalf("b before a: want ErrUnknownParent, got %v", err)
	}
	if err := errors.Join(w.ledger.CheckBlock(fromPeer, a), w.ledger.CheckBlock(fromPeer, b)); err != nil {
		t.Fatal(err)
	}
	if n, err := w.ledger.AddBlocks(fromPeer, b); n != 0 || !errors.Is(err, chain.ErrUnknownParent) {
		t.Fatalf("b without a: want ErrUnknownParent, got %d, %v", n, err)
	}
	w.requireBest("g")
	if n, err := w.ledger.AddBlocks(fromPeer, a, b); n != 2 || err != nil {
		t.Fatal(n, err)
	}
	w.requireBest("g a b")
}

// TestRelayedBlockThatCannotBeExecutedIsMarkedInvalid also checks that its children are not
// relayed.
func TestRelayedBlockThatCannotBeExecutedIsMarkedInvalid(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b─c", map[string][]*chain.Transaction{"a": {w.pay("alice", "bob", 7, 1)}})
	a, b := w.fresh("a"), w.fresh("b")
	if err := errors.Join(w.ledger.CheckBlock(fromPeer, a), w.ledger.CheckBlock(fromPeer, b)); err != nil {
		t.Fatalf("want it relayed before it is executed, got %v", err)
	}
	if n, err := w.ledger.AddBlocks(fromPeer, a); n != 0 || !errors.Is(err, chain.ErrInvalidState) {
		t.Fatalf("want ErrInvalidState, got %d, %v", n, err)
	}
	if n, err := w.ledger.AddBlocks(fromPeer, b); n != 0 || !errors.Is(err, chain.ErrInvalidState) {
		t.Fatalf("its child: want ErrInvalidState, got %d, %v", n, err)
	}
	for _, name := range []string{"a", "b", "c"} {
		if err := w.ledger.CheckBlock(fromPeer, w.fresh(name)); !errors.Is(err, chain.ErrInvalidState) {
			t.Errorf("%s again: want ErrInvalidState, got %v", name, err)
		}
	}
}

func TestGossipOfUselessSideBlocksIsRefused(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b─c─d─e─f─h─i─j─k─l─m─n", nil)
	if err := w.gossip("a", "b", "c", "d", "e", "f", "h", "i", "j", "k", "l", "m", "n"); err != nil {
		t.Fatal(err)
	}
	w.grow("deep", "a")
	if err := w.gossip("deep"); !errors.Is(err, chain.ErrPolicy) {
		t.Errorf("more than 10 below the tip: want ErrPolicy, got %v", err)
	}
	if n, err := w.fetch("deep"); n != 1 || err != nil {
		t.Errorf("the same block by sync: want it stored, got %d, %v", n, err)
	}
	for i := range 7 { // with n these are 8 children of m
		name := fmt.Sprint("s", i)
		w.grow(name, "m")
		if err := w.gossip(name); err != nil {
			t.Fatalf("sibling %d: %v", i, err)
		}
	}
	w.grow("ninth", "m")
	if err := w.gossip("ninth"); !errors.Is(err, chain.ErrPolicy) {
		t.Errorf("a ninth block on one parent: want ErrPolicy, got %v", err)
	}
}

// TestCheapSideBlocksAreRefused covers branches that keep the low difficulty of the first
// blocks. They cost almost nothing and could fill all disks.
func TestCheapSideBlocksAreRefused(t *testing.T) {
	w := newWorldOn(t, vfs.NewMem(), func(p *chain.Params) { p.RetargetWindow, p.InitialDifficulty = 10, 16 })
	mine := func(name, parent string, after uint64) {
		s := w.states[parent]
		h := s.NextHeader(addressOf(w.rules, "miner"), name, s.Tip.Timestamp+after)
		h.TxCount, h.TxRoot = chain.TxSummary(nil)
		for h.Hash = h.ComputeHash(); w.rules.Engine.VerifySeal(&h) != nil; h.Hash = h.ComputeHash() {
			h.Nonce++
		}
		w.seal(name, s, h, nil)
	}
	best, cheap := "g", "g"
	for i := range 12 {
		name, side := fmt.Sprint("best", i), fmt.Sprint("cheap", i)
		mine(name, best, 200)
		mine(side, cheap, 1000)
		if err := w.gossip(name); err != nil {
			t.Fatal(err)
		}
		err := w.gossip(side)
		ours, theirs := w.blocks[name].Difficulty, w.blocks[side].Difficulty
		if 4*theirs < ours {
			if !errors.Is(err, chain.ErrPolicy) {
				t.Errorf("difficulty %d beside one of %d: want ErrPolicy, got %v", theirs, ours, err)
			}
			return
		}
		if err != nil {
			t.Fatalf("difficulty %d beside one of %d: %v", theirs, ours, err)
		}
		best, cheap = name, side
	}
	t.Fatal("want branches of different difficulties")
}

func TestHeaderRuleBrokenOnAKnownParentIsInvalid(t *testing.T) {
	w := newWorld(t)
	s := w.states["g"]
	h := s.NextHeader(addressOf(w.rules, "miner"), "", s.Tip.Timestamp+1000)
	h.Difficulty = 2
	for ; ; h.Nonce++ {
		if h.Hash = h.ComputeHash(); w.rules.Engine.VerifySeal(&h) == nil {
			break
		}
	}
	b, err := w.rules.DecodeBlock(chain.NewBlock(h, nil).Raw())
	if err != nil {
		t.Fatal(err)
	}
	var broken *chain.RuleError
	if err := w.ledger.CheckBlock(fromPeer, b); !errors.Is(err, chain.ErrInvalid) || !errors.As(err, &broken) || broken.Rule != chain.RuleDifficulty {
		t.Fatalf("want the difficulty rule, got %v", err)
	}
}

func TestBlockWithABadSignatureIsNotStored(t *testing.T) {
	w := newWorld(t)
	forged := *w.pay("alice", "bob", 0, 10)
	forged.Data = "not what alice signed"
	w.draw("g─a─b", map[string][]*chain.Transaction{"b": {chain.NewTransaction(forged)}})
	for _, add := range []func() (int, error){
		func() (int, error) { return w.fetch("a", "b") },
		func() (int, error) { return 1, w.gossip("b") },
	} {
		n, err := add()
		var broken *chain.RuleError
		if n != 1 || !errors.Is(err, chain.ErrInvalid) || !errors.As(err, &broken) || broken.Rule != chain.RuleSignature {
			t.Fatalf("want the signature rule after one block, got %d, %v", n, err)
		}
	}
	w.requireBest("g a")
}

func TestHeaviestBranchWinsAtAnyDepth(t *testing.T) {
	for _, c := range []struct {
		claim    string
		tree     string
		received string
		best     string
		sinceG   string // since the tip before the last block
		last     string
		history  string
	}{
		{
			claim: "the only chain", tree: "g─a─b─c", received: "a b c", best: "g a b c", last: "b", history: "+c",
		},
		{
			claim: "the first of two equal branches stays", tree: "g─a─b\n  └─x", received: "a b x", best: "g a b", last: "b", history: "",
		},
		{
			claim: "one more block wins", tree: "g─a─b\n  └─x─y", received: "a b x y", best: "g a x y", last: "b", history: "-b +x +y",
		},
		{
			claim: "back and forth", tree: "g─a─b─c─d\n  └─x─y", received: "a b x y c d", best: "g a b c d", last: "y", history: "-y -x +b +c +d",
		},
		{
			claim: "from genesis on", tree: "g─a─b─c\n└─x─y─z─w", received: "a b c x y z w", best: "g x y z w", last: "c", history: "-c -b -a +x +y +z +w",
		},
		{
			claim: "a branch of a branch", tree: "g─a─b─c\n  └─x─y\n    └─p─q─r", received: "a b c x y p q r", best: "g a x p q r", last: "c", history: "-c -b +x +p +q +r",
		},
	} {
		t.Run(c.claim, func(t *testing.T) {
			w := newWorld(t)
			w.draw(c.tree, nil)
			for name := range strings.FieldsSeq(c.received) {
				if err := w.gossip(name); err != nil {
					t.Fatalf("%s: %v", name, err)
				}
			}
			w.requireBest(c.best)
			if got, _ := w.steps(c.last, 100); got != c.history {
				t.Errorf("since %s: want %q, got %q", c.last, c.history, got)
			}
		})
	}
}

func TestBatchSwitchesToTheHeavierBranchInOneReorg(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b─c\n└─x─y─z─w", nil)
	if n, err := w.fetch("a", "b", "c"); n != 3 || err != nil {
		t.Fatal(n, err)
	}
	changed := w.ledger.Changed()
	if n, err := w.fetch("x", "y", "z", "w"); n != 4 || err != nil {
		t.Fatal(n, err)
	}
	select {
	case <-changed:
	default:
		t.Error("Changed was not closed")
	}
	w.requireBest("g x y z w")
	if n, err := w.fetch("x", "y", "z", "w"); n != 4 || err != nil {
		t.Errorf("want known blocks in a batch skipped, got %d, %v", n, err)
	}
	if err := w.gossip("w"); !errors.Is(err, chain.ErrKnown) {
		t.Errorf("gossip of a known block: want ErrKnown, got %v", err)
	}
}

func TestBatchStopsAtTheInvalidBlockAndKeepsThoseBefore(t *testing.T) {
	w := newWorld(t)
	overdraft := w.pay("alice", "bob", 0, 5000)
	w.draw("g─a─b\n└─x─y─z─bad─v", map[string][]*chain.Transaction{"bad": {overdraft}})
	if err := w.gossip("a", "b"); err != nil {
		t.Fatal(err)
	}
	n, err := w.fetch("x", "y", "z", "bad", "v")
	if n != 3 || !errors.Is(err, chain.ErrInvalidState) {
		t.Fatalf("want 3 blocks and ErrInvalidState, got %d, %v", n, err)
	}
	w.requireBest("g x y z")
	for name, want := range map[string]bool{"z": true, "bad": false, "v": false} {
		if has, err := w.ledger.Has(w.blocks[name].Hash); has != want || err != nil {
			t.Errorf("%s: want kept %t, got %t, %v", name, want, has, err)
		}
	}
}

func TestInvalidBlockInvalidatesOnlyItsBranch(t *testing.T) {
	w := newWorld(t)
	overdraft := w.pay("alice", "bob", 0, 5000)
	w.draw("g─a─b\n  └─x─bad─z─w", map[string][]*chain.Transaction{"bad": {overdraft}})
	if err := w.gossip("a", "b", "x"); err != nil {
		t.Fatal(err)
	}
	if err := w.gossip("bad"); !errors.Is(err, chain.ErrInvalidState) || errors.Is(err, chain.ErrInvalid) {
		t.Fatalf("want ErrInvalidState, got %v", err)
	}
	var broken *chain.RuleError
	if err := w.gossip("bad"); !errors.As(err, &broken) || broken.Rule != chain.RuleBalance {
		t.Errorf("want the broken rule stored with the block, got %v", err)
	}
	if err := w.gossip("z"); !errors.Is(err, chain.ErrInvalidState) {
		t.Errorf("a child of an invalid block: want ErrInvalidState, got %v", err)
	}
	w.requireBest("g a b")
}

func TestBranchOnAnInvalidSideBlockIsRefused(t *testing.T) {
	for _, late := range [][]string{{"w"}, {"w", "v"}} {
		w := newWorld(t)
		overdraft := w.pay("alice", "bob", 0, 5000)
		w.draw("g─a─b─c\n└─x─bad─z─w─v", map[string][]*chain.Transaction{"bad": {overdraft}})
		if err := w.gossip("a", "b", "c"); err != nil {
			t.Fatal(err)
		}
		if n, err := w.fetch("x", "bad", "z"); n != 3 || err != nil {
			t.Fatal(n, err) // a side branch that sync fetches is not executed
		}
		if n, err := w.fetch(late...); n != 0 || !errors.Is(err, chain.ErrInvalidState) {
			t.Fatalf("want no block and ErrInvalidState, got %d, %v", n, err)
		}
		w.requireBest("g a b c")
		for _, name := range late {
			if err := w.gossip(name); !errors.Is(err, chain.ErrInvalidState) {
				t.Errorf("%s builds on an invalid block: want ErrInvalidState, got %v", name, err)
			}
		}
		w.grow("q", "z")
		if err := w.gossip("q"); !errors.Is(err, chain.ErrInvalidState) {
			t.Errorf("another block on the invalid branch: want ErrInvalidState, got %v", err)
		}
		w.grow("d", "c")
		if err := w.gossip("d"); err != nil {
			t.Fatal(err)
		}
		w.requireBest("g a b c d")
	}
}

func TestRevertedTransactionsGoBackToThePool(t *testing.T) {
	w := newWorld(t)
	first, second := w.pay("alice", "bob", 0, 10), w.pay("alice", "carol", 1, 20)
	w.draw("g─a─b\n└─x─y─z", map[string][]*chain.Transaction{"a": {first}, "b": {second}, "y": {first}})
	if err := w.gossip("a", "b", "x", "y", "z"); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g x y z")
	block, _, err := w.ledger.Template(addressOf(w.rules, "miner"), "")
	if err != nil {
		t.Fatal(err)
	}
	if len(block.Transactions) != 1 || block.Transactions[0].ID() != second.ID() {
		t.Fatalf("want the second transfer back in the pool, the template has %d transactions", len(block.Transactions))
	}
	if freed := slices.Concat(w.ledger.Transactions().TakeUnblocked()); len(freed) != 1 || freed[0].ID() != second.ID() {
		t.Errorf("want it to be published again, got %d", len(freed))
	}
}

// TestAccountsInMemoryMatchTheDisk includes accounts that only a reverted block changed.
func TestAccountsInMemoryMatchTheDisk(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b─c─d\n└─x─y─z", map[string][]*chain.Transaction{
		"a": {w.pay("alice", "bob", 0, 100)}, "b": {w.pay("bob", "dave", 0, 30)}, "d": {w.pay("dave", "alice", 0, 5)},
		"y": {w.pay("alice", "carol", 0, 7), w.pay("carol", "bob", 0, 3)},
	})
	for _, received := range []string{"a", "b", "x", "y", "z", "c", "d"} {
		if err := w.gossip(received); err != nil {
			t.Fatalf("%s: %v", received, err)
		}
		for _, name := range []string{"alice", "bob", "carol", "dave", "miner"} {
			want, err := w.store.Account(addressOf(w.rules, name))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := w.ledger.Account(addressOf(w.rules, name)); err != nil || got.Account != want {
				t.Errorf("after %s: %s has %v in memory and %v on disk, %v", received, name, got.Account, want, err)
			}
		}
	}
	w.requireBest("g a b c d")
}

// TestBlocksInAnyOrderEndOnTheMostWork adds random trees in random order, fetches missing
// ancestors, and follows the best chain with Since.
func TestBlocksInAnyOrderEndOnTheMostWork(t *testing.T) {
	for seed := range uint64(20) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		w := newWorld(t)
		names := []string{"g"}
		for i := range 25 {
			name := fmt.Sprint("n", i)
			w.grow(name, names[rnd.IntN(len(names))])
			names = append(names, name)
		}
		follower := []string{"g"}
		for _, i := range rnd.Perm(len(names)) {
			if i == 0 {
				continue
			}
			err := w.gossip(names[i])
			if errors.Is(err, chain.ErrUnknownParent) {
				_, err = w.fetch(w.ancestors(names[i])...)
			}
			if err != nil && !errors.Is(err, chain.ErrPolicy) && !errors.Is(err, chain.ErrKnown) {
				t.Fatal(err)
			}
			follower = w.follow(follower)
		}
		if got, want := strings.Join(follower, " "), w.best(); got != want {
			t.Errorf("seed %d: the follower has %s, the ledger %s", seed, got, want)
		}
		for name, s := range w.states {
			if tip := w.ledger.Tip(); s.Work.Cmp(tip.Work) > 0 {
				t.Errorf("seed %d: %s has more work than the tip", seed, name)
			}
		}
	}
}

// ancestors returns the names of the blocks above genesis up to a block.
func (w *world) ancestors(name string) (path []string) {
	for ; name != "g"; name = w.names[w.blocks[name].PrevHash] {
		path = append(path, name)
	}
	slices.Reverse(path)
	return path
}

func (w *world) follow(have []string) []string {
	w.t.Helper()
	for {
		steps, _, err := w.ledger.Since(w.blocks[have[len(have)-1]].Cursor(), 3)
		if err != nil {
			w.t.Fatal(err)
		}
		if len(steps) == 0 {
			return have
		}
		for _, s := range steps {
			name := w.names[s.Block.Hash]
			if !s.Revert {
				have = append(have, name)
				continue
			}
			if have[len(have)-1] != name {
				w.t.Fatalf("Since reverts %s, the tip is %s", name, have[len(have)-1])
			}
			have = have[:len(have)-1]
		}
	}
}

func TestReadersNeverWaitForWriters(t *testing.T) {
	w := newWorld(t)
	last := "g"
	var names []string
	for i := range 200 {
		name := fmt.Sprint("n", i+1)
		w.grow(name, last)
		names, last = append(names, name), name
	}
	var wg sync.WaitGroup
	done := make(chan struct{})
	for range 4 {
		wg.Go(func() {
			height := uint64(0)
			for {
				select {
				case <-done:
					return
				default:
				}
				if tip := w.ledger.Tip().Tip.Height; tip < height {
					t.Errorf("the tip went from %d to %d", height, tip)
				} else {
					height = tip
				}
				if _, err := w.ledger.Locator(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	if err := w.gossip(names...); err != nil {
		t.Fatal(err)
	}
	close(done)
	wg.Wait()
}

// TestNoTransactionIsLostUnderConcurrentUse lets two branches overtake each other while gossip
// checks blocks, transactions arrive, and the miner, the API and peers read. In the end each
// transaction is in a block or in the pool.
func TestNoTransactionIsLostUnderConcurrentUse(t *testing.T) {
	w := newWorld(t)
	var txs []*chain.Transaction
	for nonce := range uint64(60) {
		txs = append(txs, w.rules.Sign(chain.Transaction{Fee: 1, Nonce: nonce}, key("alice")))
	}
	var blocks []*chain.Block
	depths, last := map[string]int{}, map[string]string{"a": "g", "x": "g"}
	for i := range 30 {
		branch := []string{"a", "x"}[i%2]
		for range min(i+2, 3) { // one block ahead of the other branch
			name := fmt.Sprint(branch, depths[branch])
			w.grow(name, last[branch], txs[depths[branch]])
			depths[branch], last[branch] = depths[branch]+1, name
			blocks = append(blocks, w.fresh(name))
		}
	}
	miner := addressOf(w.rules, "miner")
	var readers, writers sync.WaitGroup
	done := make(chan struct{})
	for _, read := range []func() error{
		func() error { _, _, err := w.ledger.Template(miner, ""); return err },
		func() error { _, err := w.ledger.Account(miner); return err },
		func() error {
			_, err := w.ledger.Transactions().MissingTransactions(w.ledger.Transactions().TransactionIDs(10))
			return err
		},
		func() error { _, _, err := w.ledger.Since(w.rules.Genesis().Cursor(), 5); return err },
		func() error {
			w.ledger.Transactions().TakeUnblocked()
			w.ledger.Stats()
			w.ledger.Busy()
			return nil
		},
	} {
		readers.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if err := read(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Go(func() {
		for _, b := range blocks {
			if _, err := w.ledger.AddBlocks(fromPeer, b); err != nil {
				t.Error(err)
			}
		}
	})
	writers.Go(func() {
		for _, b := range blocks {
			if err := w.ledger.CheckBlock(fromPeer, b); errors.Is(err, chain.ErrInvalid) || errors.Is(err, chain.ErrInvalidState) {
				t.Error(err)
			}
		}
	})
	writers.Go(func() {
		for _, tx := range txs {
			if err := w.submit(fromPeer, tx); err != nil && !errors.Is(err, chain.ErrInvalidState) && !errors.Is(err, chain.ErrKnown) {
				t.Error(err)
			}
		}
	})
	writers.Wait()
	close(done)
	readers.Wait()
	if depths := w.ledger.Stats().Depths; len(depths) < 20 {
		t.Errorf("want many reorgs, got %v", depths)
	}
	for i, tx := range txs {
		if s, err := w.ledger.Transactions().Status(tx.ID()); err != nil || s.State != ledger.TxIncluded && s.State != ledger.TxPending {
			t.Errorf("transaction %d is %s, %v", i, s.State, err)
		}
	}
}

func TestReorgsAreCountedByDepth(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b─c\n  └─x─y─z\n    └─p─q─r", nil)
	for name := range strings.FieldsSeq("a b c x y z p q r") {
		if err := w.gossip(name); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	w.requireBest("g a x p q r")
	s := w.ledger.Stats()
	if want := map[int]uint64{2: 2}; !maps.Equal(s.Depths, want) {
		t.Errorf("want reorgs %v, got %v", want, s.Depths)
	}
	var all uint64
	for _, n := range s.Adopted {
		all += n
	}
	if all != 9 { // a b c, x y z for b c, p q r for y z
		t.Errorf("want 9 blocks adopted, got %v", s.Adopted)
	}
}

func TestStagesOfASingleBlockAreObserved(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b─c", nil)
	seen := map[string]int{}
	l, err := ledger.Open(w.store, w.rules, ledger.Config{
		Now:     func() time.Time { return w.now },
		Observe: func(stage string, _ time.Duration) { seen[stage]++ },
	})
	if err != nil {
		t.Fatal(err)
	}
	w.ledger = l
	if err := w.gossip("a"); err != nil {
		t.Fatal(err)
	}
	if _, err := w.fetch("b", "c"); err != nil {
		t.Fatal(err)
	}
	if want := map[string]int{ledger.StageCheck: 1, ledger.StageExecute: 1, ledger.StageCommit: 1}; !maps.Equal(seen, want) {
		t.Errorf("want %v, got %v", want, seen)
	}
}

func TestPausedLedgerAcceptsNothingAndLosesNothing(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b", nil)
	if err := w.gossip("a"); err != nil {
		t.Fatal(err)
	}
	changed := w.ledger.Changed()
	w.ledger.PauseWrites("the disk is full")
	requireClosed(t, changed, "writes are paused")
	pay := w.pay("alice", "bob", 0, 10)
	for what, err := range map[string]error{
		"gossip":      w.gossip("b"),
		"transaction": w.submit(fromPeer, pay),
		"Held":        w.ledger.WritesPaused(),
	} {
		if !errors.Is(err, chain.ErrWritesPaused) || err.Error() == chain.ErrWritesPaused.Error() {
			t.Errorf("%s: want ErrWritesPaused with the reason, got %v", what, err)
		}
	}
	if n, err := w.fetch("b"); n != 0 || !errors.Is(err, chain.ErrWritesPaused) {
		t.Errorf("sync: want ErrWritesPaused, got %d, %v", n, err)
	}
	w.requireBest("g a")
	changed = w.ledger.Changed()
	w.ledger.PauseWrites("")
	requireClosed(t, changed, "writes resume")
	if err := errors.Join(w.ledger.WritesPaused(), w.gossip("b"), w.submit(fromPeer, pay)); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g a b")
}

// TestFullDiskDuringAReorgLeavesTheOldOrTheNewTip fails all writes from the n-th on, for each
// n, during a switch to a heavier branch. After a restart the ledger is on the old or the new
// tip, and accepts the heavier branch.
func TestFullDiskDuringAReorgLeavesTheOldOrTheNewTip(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	for name, bring := range map[string]func(*world) error{
		"block by block": func(w *world) error { return w.gossip("x", "y", "z") },
		"in one batch":   func(w *world) error { _, err := w.fetch("x", "y", "z"); return err },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			found := map[string]int{}
			for n := int64(0); ; n++ {
				best, filled := fillUp(t, n, bring)
				if !filled {
					break
				}
				found[best]++
			}
			t.Log(found)
			if found["g a b"] == 0 { // the one write after the switch does not always fail
				t.Error("want a full disk before the switch is written")
			}
		})
	}
}

// fillUp makes a reorg on a disk that accepts n more changes, and returns the best chain after
// a restart.
func fillUp(t *testing.T, n int64, bring func(*world) error) (best string, filled bool) {
	t.Helper()
	disk := &fullDisk{}
	disk.left.Store(math.MaxInt64)
	mem := vfs.NewCrashableMem()
	w := newWorldOn(t, errorfs.Wrap(mem, disk))
	large := make([]*chain.Transaction, 60) // a batch of them takes several writes
	for i := range large {
		large[i] = w.rules.Sign(chain.Transaction{Nonce: uint64(i), Data: strings.Repeat("x", 1000)}, key("alice"))
	}
	w.draw("g─a─b\n└─x─y─z", map[string][]*chain.Transaction{"a": {w.pay("alice", "bob", 0, 10)}, "x": large[:30], "z": large[30:]})
	if err := w.gossip("a", "b"); err != nil {
		t.Fatal(err)
	}
	disk.left.Store(n)
	err := bring(w)
	filled = disk.left.Load() < 0
	disk.left.Store(math.MaxInt64)
	if (err != nil) != filled {
		t.Fatalf("disk full after %d changes: %v, filled %t", n, err, filled)
	}
	if !filled {
		return w.best(), false
	}
	w.restart(mem.CrashClone(vfs.CrashCloneCfg{}))
	if best = w.best(); best != "g a b" && best != "g x y z" {
		t.Fatalf("disk full after %d changes: the best chain is %s", n, best)
	}
	if _, err := w.fetch("x", "y", "z"); err != nil {
		t.Fatalf("disk full after %d changes: %v", n, err)
	}
	w.grow("next", "z", w.pay("alice", "bob", uint64(len(large)), 10))
	if err := w.gossip("next"); err != nil {
		t.Fatalf("disk full after %d changes: %v", n, err)
	}
	w.requireBest("g x y z next")
	return best, filled
}

// fullDisk counts how many more changes a disk accepts.
type fullDisk struct{ left atomic.Int64 }

func (*fullDisk) String() string { return "full disk" }

// MaybeError implements errorfs.Injector.
func (d *fullDisk) MaybeError(op errorfs.Op) error {
	if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose && d.left.Add(-1) < 0 {
		return syscall.ENOSPC
	}
	return nil
}

// countingEngine counts how often the header rules run.
type countingEngine struct {
	chain.Engine
	runs int
}

func (e *countingEngine) VerifyHeader(s *chain.State, h *chain.Header) error {
	e.runs++
	return e.Engine.VerifyHeader(s, h)
}

func TestHeaderRulesRunOnceForAGossipedBlock(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b", nil)
	engine := &countingEngine{Engine: w.rules.Engine}
	w.rules.Engine = engine
	if err := w.ledger.CheckHeader(&w.blocks["a"].Header); err != nil {
		t.Fatal(err)
	}
	if err := w.ledger.CheckHeader(&w.blocks["b"].Header); !errors.Is(err, chain.ErrUnknownParent) {
		t.Errorf("got %v, want that a header without its transactions is not a parent", err)
	}
	if err := w.gossip("a"); err != nil || engine.runs != 1 {
		t.Errorf("got %d runs and %v, want 1", engine.runs, err)
	}
}
