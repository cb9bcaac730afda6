package ledger_test

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// receiptBytes returns the verified receipt of a transaction.
func (w *world) receiptBytes(tx *chain.Transaction) []byte {
	w.t.Helper()
	r, err := w.ledger.Receipt(tx.ID())
	if err != nil {
		w.t.Fatal(err)
	}
	if _, err := chain.DecodeReceipt(r.Canonical()); err != nil {
		w.t.Fatal(err)
	}
	return r.Canonical()
}

// Bob and carol were added in earlier blocks, and dave in the block of the records.
func TestReceiptDoesNotDependOnThoseBeforeIt(t *testing.T) {
	w := newConsortium(t)
	w.extend(w.addWriter("north", 0, "bob"))
	w.extend(w.addWriter("north", 1, "carol"))
	txs := []*chain.Transaction{w.addWriter("south", 0, "dave")}
	for nonce := range uint64(3) {
		for _, writer := range []string{"bob", "carol", "dave"} {
			txs = append(txs, w.rules.Sign(chain.Transaction{Nonce: nonce, Data: "a record"}, key(writer)))
		}
	}
	w.extend(txs...)
	w.extend()
	blocks := w.export().blocks
	for _, tx := range txs {
		uncached := newConsortium(t)
		if _, _, err := uncached.importText(blocks); err != nil {
			t.Fatal(err)
		}
		if got, want := w.receiptBytes(tx), uncached.receiptBytes(tx); !bytes.Equal(got, want) {
			t.Errorf("want %s, got %s", want, got)
		}
	}
}

// receiptCost returns the bytes that ten further receipts allocate, if their block and the one that added their writer
// have so many records.
func receiptCost(t *testing.T, records int) uint64 {
	w := newConsortium(t)
	txs := []*chain.Transaction{w.addWriter("north", 0, "bob")}
	for nonce := range uint64(2 * records) {
		txs = append(txs, w.rules.Sign(chain.Transaction{Nonce: nonce, Data: "a record"}, key("bob")))
	}
	w.extend(txs[:records]...)
	w.extend(txs[records:]...)
	w.extend()
	w.receiptBytes(txs[records])
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for _, tx := range txs[len(txs)-10:] {
		w.receiptBytes(tx)
	}
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestCostOfAReceiptDoesNotGrowWithItsBlock(t *testing.T) {
	if small, large := receiptCost(t, 10), receiptCost(t, 250); large > 2*small {
		t.Errorf("receipts from blocks of 250 records allocate %d bytes, and those from blocks of 10 only %d", large, small)
	}
}

// The other branch has the same order and record at the same heights, but at other positions.
func TestReceiptAfterAReorgHasNothingOfTheOldBranch(t *testing.T) {
	w := newConsortium(t)
	order := w.addWriter("north", 0, "bob")
	record := w.rules.Sign(chain.Transaction{Data: "a record"}, key("bob"))
	w.draw("g─a─b─c\n└─x─y─z─tip", map[string][]*chain.Transaction{
		"a": {order}, "x": {w.addWriter("south", 0, "carol"), order},
		"b": {record}, "y": {w.addWriter("south", 1, "dave"), record},
	})
	for _, branch := range [][]string{{"a", "b", "c"}, {"x", "y", "z", "tip"}} {
		if _, err := w.fetch(branch...); err != nil {
			t.Fatal(err)
		}
		r, err := chain.DecodeReceipt(w.receiptBytes(record))
		if err != nil || w.names[r.Writer.Header.Hash] != branch[0] || w.names[r.Header.Hash] != branch[1] {
			t.Errorf("want the order in %s and the record in %s, got %+v, %v", branch[0], branch[1], r, err)
		}
	}
}
