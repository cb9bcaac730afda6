package ledger_test

import (
	"errors"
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
		if w.ledger.LacksPin() || w.ledger.Required() != w.blocks[pin].Cursor() {
			t.Errorf("want %s as the required block, got %v", pin, w.ledger.Required())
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
