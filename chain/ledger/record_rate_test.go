package ledger_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// recordRate is so low that no more than one block is saved up.
const recordRate = 8

// limitedConsortium returns a chain whose ledger has recordRate, and has used up what it had saved.
// North has five writers. They pay fees, which must not help them.
func limitedConsortium(t *testing.T) *world {
	w := newConsortium(t)
	for i := range uint64(4) {
		w.extend(w.addWriter("north", i, fmt.Sprint("writer", i)))
	}
	w.extend(w.addWriter("north", 4, "alice"))
	w.ledger.SetRecordRate(recordRate)
	w.mustSubmit(w.records("alice", 0, 200, 1)...)
	if mined := w.mineAfter(0); len(mined) < 90 {
		t.Fatalf("got %d records in the first block, want what is saved up", len(mined))
	}
	return w
}

// mineAfter lets time pass, and adds the template as a block.
func (w *world) mineAfter(d time.Duration) []*chain.Transaction {
	w.t.Helper()
	w.now = w.now.Add(d)
	b, _, err := w.ledger.Template(addressOf(w.rules, "miner"), "")
	if err != nil {
		w.t.Fatal(err)
	}
	w.mine(&b.Header)
	if _, err := w.ledger.AddBlocks(fromSync, chain.NewBlock(b.Header, b.Transactions)); err != nil {
		w.t.Fatal(err)
	}
	return b.Transactions
}

func TestRecordRateLimitsGrowthAndOrganisationsShareIt(t *testing.T) {
	w := limitedConsortium(t)
	for i := range 4 {
		w.mustSubmit(w.records(fmt.Sprint("writer", i), 0, 15, 0)...)
	}
	w.mustSubmit(w.records("south", 0, 40, 0)...)
	const blocks, pause = 50, 100 * time.Second // less than one record a block
	total, south := 0, 0
	for range blocks {
		for _, tx := range w.mineAfter(pause) {
			if total += len(tx.Raw()); tx.From == addressOf(w.rules, "south") {
				south += len(tx.Raw())
			}
		}
	}
	if want := recordRate * blocks * int(pause.Seconds()); total < want*9/10 || total > want+2000 || south*100 < total*45 || south*100 > total*55 {
		t.Errorf("want %d bytes, half of them for south, got %d and %d", want, total, south)
	}
	w.ledger.SetRecordRate(0)
	if mined := w.mineAfter(time.Second); len(mined) < 90 {
		t.Errorf("without the limit, a block has %d records", len(mined))
	}
}

func TestOrdersPassTheRecordRateAndTakeNoRecordsAlong(t *testing.T) {
	w := limitedConsortium(t)
	orders := []*chain.Transaction{w.addWriter("north", 5, "bob"), w.revoke("north", 6, "alice", 1)}
	w.mustSubmit(slices.Concat(orders, w.records("south", 0, 20, 0), []*chain.Transaction{w.addWriter("south", 20, "carol")})...)
	if mined := w.mineAfter(time.Millisecond); len(mined) < len(orders) || len(mined) > len(orders)+1 {
		t.Errorf("got %d transactions, want north's orders and at most the record that was saved for", len(mined))
	}
	w.requireState(ledger.TxIncluded, orders...)
}

func TestLargeRecordIsNotStarvedByTheSmallOnesOfOthers(t *testing.T) {
	w := limitedConsortium(t)
	large := w.rules.Sign(chain.Transaction{Data: strings.Repeat("x", 2048)}, key("south"))
	w.mustSubmit(large)
	for range 3 * len(large.Raw()) / recordRate / 40 {
		w.mineAfter(40 * time.Second)
	}
	w.requireState(ledger.TxIncluded, large)
}

func TestBlocksOfOthersCountAgainstTheRecordRateAfterARestart(t *testing.T) {
	w := newConsortium(t)
	w.extend(w.addWriter("north", 0, "alice"))
	w.extend(w.records("alice", 0, 90, 1)...)
	l, err := ledger.Open(w.store, w.rules, ledger.Config{Now: func() time.Time { return time.UnixMilli(int64(w.ledger.Tip().Tip.Timestamp)) }, RecordRate: recordRate})
	if err != nil {
		t.Fatal(err)
	}
	if saved, rate, err := l.FreeBudget(); err != nil || rate != recordRate || saved > w.rules.Params.MaxBlockBytes-90_000 {
		t.Errorf("got %d bytes, rate %d, %v", saved, rate, err)
	}
}
