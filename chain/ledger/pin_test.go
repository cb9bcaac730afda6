package ledger_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// forkedWorld has stored the named blocks of two branches.
func forkedWorld(t *testing.T, stored ...string) *world {
	t.Helper()
	w := newWorld(t)
	w.draw(`
		g─a─b─c─d
		  │ └─m─n─o
		  └─v─w─x─y─z`, nil)
	w.mustFetch(stored...)
	return w
}

func (w *world) mustFetch(names ...string) {
	w.t.Helper()
	for _, name := range names {
		if _, err := w.fetch(name); err != nil {
			w.t.Fatal(err)
		}
	}
}

// pin opens the ledger again with a pinned block, or without one for "".
func (w *world) pin(name string) {
	w.t.Helper()
	cfg := ledger.Config{Now: func() time.Time { return w.now }}
	if name != "" {
		cfg.Pin = w.blocks[name].Hash
	}
	var err error
	if w.ledger, err = ledger.Open(w.store, w.rules, cfg); err != nil {
		w.t.Fatal(err)
	}
}

func TestLedgerOpensOnTheBestChainWithItsPin(t *testing.T) {
	for pin, want := range map[string]string{"b": "g a b c d", "d": "g a b c d", "m": "g a b m", "g": "g a v w x y", "w": "g a v w x y"} {
		w := forkedWorld(t, "a", "b", "c", "d", "m", "v", "w", "x", "y")
		w.pin(pin)
		w.requireBest(want)
		if got, isMissing := w.ledger.Pin(); isMissing || got != w.blocks[pin].Cursor() || w.ledger.Required() != (chain.Cursor{}) {
			t.Errorf("want %s as the pin, and no block required by finality, got %v and %v", pin, got, w.ledger.Required())
		}
	}
}

func TestPinRefusesOtherBranchesWithoutCallingThemInvalid(t *testing.T) {
	w := forkedWorld(t, "a", "b", "c", "v", "w", "x")
	w.pin("b")
	_, fetched := w.fetch("y", "z")
	for _, err := range []error{w.gossip("y"), fetched} {
		if !errors.Is(err, chain.ErrPolicy) || !strings.Contains(err.Error(), "the trusted block 2") {
			t.Errorf("want a refusal by policy that names the trusted block, got %v", err)
		}
	}
	w.requireBest("g a b c")

	if err := w.gossip("m", "n"); err != nil { // Above the pin, the work decides.
		t.Fatal(err)
	}
	w.requireBest("g a b m n")

	w.pin("")
	w.mustFetch("y")
	w.requireBest("g a v w x y")
}

func TestLedgerWithoutItsPinIgnoresGossipUntilTheBlockArrives(t *testing.T) {
	w := forkedWorld(t, "a", "v", "w", "x")
	w.pin("c")
	if err := w.gossip("y"); !errors.Is(err, chain.ErrPolicy) {
		t.Errorf("want a refusal by policy, got %v", err)
	}
	w.mustFetch("b")
	if !w.ledger.LacksPin() {
		t.Error("the ledger does not wait for its pin")
	}
	w.mustFetch("c")
	w.requireBest("g a b c")
	if err := w.gossip("d"); err != nil || w.ledger.LacksPin() {
		t.Errorf("want gossip to count again, got %v", err)
	}
}

func TestBlocksOnTheWayToThePinAreAppliedAsTheyArrive(t *testing.T) {
	w := forkedWorld(t, "a", "b")
	w.pin("z")
	w.mustFetch("v", "w", "x")
	w.requireBest("g a v w x")
}

func TestClockThatIsSetBackRevertsNoPinnedBlock(t *testing.T) {
	w := forkedWorld(t, "a", "b", "c", "d")
	w.pin("b")
	w.now = time.UnixMilli(startMS).Add(-24 * time.Hour)
	if err := w.ledger.FutureBlocks().Revert(); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g a b")
}

func TestPinDoesNotMakeABlockValid(t *testing.T) {
	w := forkedWorld(t, "a", "b", "c")
	overspends := w.grow("overspends", "a", w.pay("alice", "bob", 0, 5000))
	w.mustFetch("overspends") // A side branch is not executed.
	_, err := ledger.Open(w.store, w.rules, ledger.Config{Pin: overspends.Hash})
	if !errors.Is(err, chain.ErrInvalidState) || !strings.Contains(err.Error(), "check its hash") {
		t.Errorf("want the broken rule and advice, got %v", err)
	}
	w.requireBest("g a b c")
}

func TestReadOnlyLedgerIgnoresThePin(t *testing.T) {
	disk := vfs.NewCrashableMem()
	w := newWorldOn(t, disk)
	w.draw("g─a─b\n└─x", nil)
	w.mustFetch("a", "b", "x")
	lock, err := store.LockDir("data", disk.CrashClone(vfs.CrashCloneCfg{}))
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	st, err := store.Open(lock, w.rules, store.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	l, err := ledger.Open(st, w.rules, ledger.Config{Pin: w.blocks["x"].Hash})
	if err != nil || l.Tip().Tip.Hash != w.blocks["b"].Hash {
		t.Errorf("want the stored tip, got %v", err)
	}
}

// line grows a branch of empty blocks, and returns their names.
func (w *world) line(prefix, parent string, length int) (names []string) {
	for i := range length {
		names = append(names, fmt.Sprint(prefix, i))
		w.grow(names[i], parent)
		parent = names[i]
	}
	return names
}

func (w *world) mustFetchAtOnce(names ...string) {
	w.t.Helper()
	if _, err := w.fetch(names...); err != nil {
		w.t.Fatal(err)
	}
}

func TestPinnedBlockIsTakenFromGossipHoweverDeepItLies(t *testing.T) {
	w := newWorld(t)
	w.mustFetchAtOnce(w.line("rival", "g", 20)...)
	w.grow("pinned", "g")
	w.grow("other", "g")
	w.pin("pinned")
	if err := w.gossip("other"); !errors.Is(err, ledger.ErrLacksPin) {
		t.Errorf("want another block refused, got %v", err)
	}
	if err := w.gossip("pinned"); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g pinned")
}

func TestLedgerWithoutItsPinTakesNoTransactions(t *testing.T) {
	w := forkedWorld(t, "a")
	w.pin("b")
	tx := w.pay("alice", "bob", 0, 1)
	src := chain.Source{Origin: chain.FromGossip}
	if err := w.submit(src, tx); !errors.Is(err, ledger.ErrLacksPin) {
		t.Errorf("want a refusal, got %v", err)
	}
	w.mustFetch("b")
	if err := w.submit(src, tx); err != nil {
		t.Errorf("with the pin: %v", err)
	}
}

func TestPinIsReportedOnceAndBeforeItCounts(t *testing.T) {
	w := forkedWorld(t, "a", "v", "w")
	var seen []string
	w.reopenWith(ledger.Config{Pin: w.blocks["b"].Hash, OnPinReached: func() {
		seen = append(seen, fmt.Sprint(w.names[w.ledger.Tip().Tip.Hash], " ", w.ledger.LacksPin()))
	}})
	w.mustFetch("b", "c")
	if len(seen) != 1 || seen[0] != "b true" {
		t.Errorf("want one call, on the pinned branch and while the pin counts as missing, got %q", seen)
	}
}

func TestPinJudgesEachBlockOfALongSideBranchAlike(t *testing.T) {
	for fork, isRefused := range map[string]bool{"g": true, "best0": false, "best9": false} {
		w := newWorld(t)
		w.mustFetchAtOnce(w.line("best", "g", 320)...)
		side := w.line("side", fork, 300)
		w.mustFetchAtOnce(side...)
		w.pin("best0")
		for i, parent := range []int{299, 299, 200, 127, 5, 0} {
			child := fmt.Sprint("child", i)
			w.grow(child, side[parent])
			if _, err := w.fetch(child); errors.Is(err, chain.ErrPolicy) != isRefused || !isRefused && err != nil {
				t.Errorf("a child of block %d of the branch from %s: %v", parent, fork, err)
			}
		}
	}
}

func TestBlockOfALongSideBranchIsNotExplained(t *testing.T) {
	w := newWorld(t)
	w.mustFetchAtOnce(w.line("best", "g", 110)...)
	side := w.line("side", "g", 105)
	w.mustFetchAtOnce(side...)
	_, err := w.ledger.Explain(w.grow("child", side[104]).Raw())
	if !errors.Is(err, chain.ErrPolicy) || !strings.Contains(err.Error(), "more than 100 blocks") {
		t.Errorf("want a refusal before the fork is found, got %v", err)
	}
}
