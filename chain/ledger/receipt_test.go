package ledger_test

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

func TestReceiptLeadsToAChosenBlock(t *testing.T) {
	w := newValidated(t, vfs.NewMem())
	tx, alone := w.pay("alice", "bob", 0, 1), w.rules.Params.Validators
	w.draw("g─a─b─c─d", map[string][]*chain.Transaction{"a": {tx}})
	if err := errors.Join(w.gossip("a", "b", "c", "d"), w.finalize(1, "c", alone, alone)); err != nil {
		t.Fatal(err)
	}
	for height, want := range []string{"", "", "b", "c", "d", ""} {
		r, err := w.ledger.ReceiptAt(tx.ID(), uint64(height))
		if want == "" && errors.Is(err, ledger.ErrReceiptHeight) {
			continue
		}
		if err == nil {
			r, err = chain.DecodeReceipt(r.Canonical())
		}
		if err != nil || w.names[r.Tip.Hash] != want || (w.rules.VerifyFinality(r) == nil) != (want == "c") {
			t.Errorf("height %d: want block %q, got %+v, %v", height, want, r, err)
		}
	}
	if _, err := w.ledger.ReceiptAt(chain.Hash{1}, 2); !errors.Is(err, ledger.ErrNotIncluded) {
		t.Errorf("want ErrNotIncluded, got %v", err)
	}
}

func TestReceiptIsMadeDuringAReorg(t *testing.T) {
	w := newWorld(t)
	tx := w.pay("alice", "bob", 0, 1)
	w.draw("g─a─b\n  └─x─y", map[string][]*chain.Transaction{"a": {tx}})
	if err := w.gossip("a", "b"); err != nil {
		t.Fatal(err)
	}
	var got *chain.Receipt
	w.read = func() {
		if w.ledger.Busy() > 0 {
			w.read = nil
			got, _ = w.ledger.Receipt(tx.ID())
		}
	}
	if _, err := w.fetch("x", "y"); err != nil || got == nil || w.names[got.Tip.Hash] != "b" {
		t.Errorf("want a receipt of the chain before the reorg, got %+v, %v", got, err)
	}
}
