package ledger_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// requirePath compares the result of PathToConfirmed with "revert", the names of the blocks to apply, or "".
func (w *world) requirePath(from string, confirmations uint64, want string) {
	w.t.Helper()
	path, err := w.ledger.PathToConfirmed(w.blocks[from].Cursor(), confirmations, 3)
	var steps []string
	if path.Revert {
		steps = append(steps, "revert")
	}
	for _, hash := range path.Apply {
		steps = append(steps, w.names[hash])
	}
	if got := strings.Join(steps, " "); got != want || err != nil {
		w.t.Errorf("from %s with %d confirmations: want %q, got %q, %v", from, confirmations, want, got, err)
	}
}

func (w *world) requireConfirmed(confirmations uint64, want string) {
	w.t.Helper()
	if got, err := w.ledger.LastConfirmed(confirmations); got != w.blocks[want].Cursor() || err != nil {
		w.t.Errorf("with %d confirmations: want %s, got %s, %v", confirmations, want, w.names[got.Hash], err)
	}
}

func TestPathEndsAtTheLastConfirmedBlock(t *testing.T) {
	w := newWorld(t)
	w.draw(`
		g─a─b─c─d
		  └─x`, nil)
	w.mustFetch("a", "x", "b", "c", "d")
	for confirmations, want := range []string{"d", "d", "c", "b", "a", "g", "g"} {
		w.requireConfirmed(uint64(confirmations), want)
	}
	w.requirePath("g", 0, "a b c")
	w.requirePath("g", 3, "a b")
	w.requirePath("g", 9, "")
	w.requirePath("b", 3, "")
	w.requirePath("x", 9, "revert")
	w.requirePath("d", 3, "") // The reader is ahead, and no reorg has happened.
	for _, unknown := range []chain.Cursor{{Height: 2, Hash: chain.Hash{1}}, {Height: 3, Hash: w.blocks["x"].Hash}} {
		if _, err := w.ledger.PathToConfirmed(unknown, 3, 1); !errors.Is(err, ledger.ErrUnknownCursor) {
			t.Errorf("from %v: got %v", unknown, err)
		}
	}
}

func TestBlockThatLosesItsConfirmationsIsReverted(t *testing.T) {
	w := newWorld(t)
	w.draw(`
		g─a─b─c─d─e
		    └─x`, nil)
	w.mustFetch("a", "b", "c", "d", "e", "x")
	w.requirePath("g", 4, "a b")
	w.pin("x")
	w.requireBest("g a b x")
	w.requirePath("b", 4, "revert")
	w.requirePath("a", 4, "revert")
	w.requirePath("a", 3, "")
}

func TestLedgerWithoutItsPinConfirmsNoBlock(t *testing.T) {
	w := newWorld(t)
	w.draw(`
		g─a─b
		└─x`, nil)
	w.mustFetch("a", "b")
	w.pin("x")
	w.requireConfirmed(1, "g")
	w.requirePath("g", 1, "")
}

func TestValidatorsConfirmExactlyTheFinalBlocks(t *testing.T) {
	w := newValidated(t, vfs.NewMem())
	w.draw("g─a─b─c", nil)
	w.mustFetch("a", "b", "c")
	w.requirePath("g", 1, "")
	validators := w.rules.Params.Validators
	if err := w.finalize(1, "b", validators, validators); err != nil {
		t.Fatal(err)
	}
	w.requireConfirmed(0, "c")
	for _, confirmations := range []uint64{1, 6} {
		w.requireConfirmed(confirmations, "b")
		w.requirePath("g", confirmations, "a b")
		w.requirePath("c", confirmations, "") // Another node may have its certificate already.
	}
}

func TestOnlyTheBestChainCanDenyThatABlockNamesAnAccount(t *testing.T) {
	w := newWorld(t)
	w.draw(`
		g─a─b─c
		  └─x`, map[string][]*chain.Transaction{"a": {w.pay("alice", "bob", 0, 1)}, "b": {w.pay("alice", "carol", 1, 1)}, "c": {w.pay("bob", "carol", 0, 1)}})
	w.mustFetch("a", "x", "b", "c")
	for block, want := range map[string]bool{"g": false, "a": true, "b": false, "c": true, "x": true} {
		if got, err := w.ledger.MayName(w.blocks[block].Cursor(), addressOf(w.rules, "bob")); got != want || err != nil {
			t.Errorf("block %s: want %t, got %t, %v", block, want, got, err)
		}
	}
}
