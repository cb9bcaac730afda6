package ledger_test

import (
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// draftSize returns the number of transactions in ann's draft at a time after her first slot began.
func (w *world) draftSize(after time.Duration) int {
	w.t.Helper()
	ann, p := addressOf(w.rules, "ann"), w.rules.Params
	slot, _ := p.NextSlot(p.Validators, ann, p.Timestamp)
	w.now = time.UnixMilli(int64(slot)).Add(after)
	b, _, err := w.ledger.DraftAt(ann, "", w.now)
	if err != nil || b.Timestamp != slot {
		w.t.Fatalf("want a draft for the slot at %d, got %v, %v", slot, b, err)
	}
	return len(b.Transactions)
}

func TestDraftIsFullOnlyOnceItsSlotBegins(t *testing.T) {
	w, _ := newSchedule(t)
	w.mustSubmit(w.records("alice", 0, 20, 10)...)
	if got := w.draftSize(-time.Millisecond); got < 1 || got > 4 {
		t.Errorf("before the slot: want 1 to 4 transactions, got %d", got)
	}
	if got := w.draftSize(0); got != 20 {
		t.Errorf("in the slot: want 20 transactions, got %d", got)
	}
}

func TestDraftIsNotEmptyWhileALargeTransactionWaits(t *testing.T) {
	w, _ := newSchedule(t)
	escaped := strings.Repeat("\x01", 2000) // each takes six bytes in a block
	w.mustSubmit(w.rules.Sign(chain.Transaction{Fee: 500, Data: escaped}, key("alice")))
	if got := w.draftSize(-time.Millisecond); got != 1 {
		t.Errorf("want the transaction, got %d", got)
	}
}
