package ledger_test

import "testing"

// A peer that got the header of a block asks for the block at once.
func TestBlockIsServedAsSoonAsItsHeader(t *testing.T) {
	w := newWorld(t)
	b := w.grow("a", "g")
	var headers [][]byte
	var has bool
	w.stored = func() {
		headers, _ = w.ledger.RawHeadersAfter(nil, 1)
		has, _ = w.ledger.Has(b.Hash)
	}
	if err := w.gossip("a"); err != nil {
		t.Fatal(err)
	}
	if len(headers) != 1 || !has {
		t.Errorf("just after the commit: got %d headers and Has = %t, want 1 and true", len(headers), has)
	}
}
