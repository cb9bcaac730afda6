package ledger_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestTemplateIsStaleWhenTheTipMovesOrThePoolFills(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a", nil)
	_, stale, err := w.ledger.Template(addressOf(w.rules, "miner"), "")
	if err != nil {
		t.Fatal(err)
	}
	if err := w.gossip("a"); err != nil {
		t.Fatal(err)
	}
	requireClosed(t, stale, "the tip moved")
	block, stale, err := w.ledger.Template(addressOf(w.rules, "miner"), "")
	if err != nil || len(block.Transactions) != 0 {
		t.Fatal(err, len(block.Transactions))
	}
	if err := w.submit(chain.Source{Origin: chain.FromAPI}, w.pay("alice", "bob", 0, 1)); err != nil {
		t.Fatal(err)
	}
	requireClosed(t, stale, "an empty template, and the pool has something")
	block, _, err = w.ledger.Template(addressOf(w.rules, "miner"), "note")
	if err != nil || len(block.Transactions) != 1 {
		t.Fatal(err, len(block.Transactions))
	}
	block.Header.Hash = block.ComputeHash()
	if _, err := w.ledger.AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(block.Header, block.Transactions)); err != nil {
		t.Fatalf("the sealed template is not a valid block: %v", err)
	}
	if got := w.ledger.Transactions().TransactionIDs(10); len(got) != 0 {
		t.Errorf("after mining: want an empty pool, got %d", len(got))
	}
}

// TestPaymentToARichMinerDoesNotStopMining sends carol a payment after which her balance could
// not hold the reward. Her template leaves the payment out and is a valid block. If another
// miner has included the payment, the error says what to do.
func TestPaymentToARichMinerDoesNotStopMining(t *testing.T) {
	const most = 1<<53 - 1
	w := newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		for a := range p.Allocations {
			p.Allocations[a] = most
		}
	})
	carol := addressOf(w.rules, "carol")
	payment, record := w.pay("alice", "carol", 0, most-10), w.rules.Sign(chain.Transaction{Data: "a record"}, key("bob"))
	if err := errors.Join(w.submit(fromPeer, payment), w.submit(fromPeer, record)); err != nil {
		t.Fatal(err)
	}
	block, _, err := w.ledger.Template(carol, "")
	if err != nil || len(block.Transactions) != 1 || block.Transactions[0].ID() != record.ID() {
		t.Errorf("want a template with the record alone, got %d transactions, %v", len(block.Transactions), err)
	}
	block.Header.Hash = block.ComputeHash()
	if _, err := w.ledger.AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(block.Header, block.Transactions)); err != nil {
		t.Fatalf("the sealed template is not a valid block: %v", err)
	}
	w.draw("g─x─y", map[string][]*chain.Transaction{"x": {payment}}) // others are faster
	if err := w.gossip("x", "y"); err != nil {
		t.Fatal(err)
	}
	w.requireBest("g x y")
	if _, _, err := w.ledger.Template(carol, ""); err == nil || !strings.Contains(err.Error(), "--miner-address") {
		t.Errorf("a balance that cannot hold the reward: want an error that says what to do, got %v", err)
	}
	if _, _, err := w.ledger.Template(addressOf(w.rules, "miner"), ""); err != nil {
		t.Errorf("another miner: %v", err)
	}
}

// TestZeroFeeRecordsCannotFillTheDisk runs the rules of the built-in chain. Nine peers always
// keep the pool full of 32 kB records without a fee. Once the saved-up space is used, the
// chain grows by 138 MB a day, also over restarts. A small record of another peer and a record
// that pays are still mined.
func TestZeroFeeRecordsCannotFillTheDisk(t *testing.T) {
	tier.Need(t, tier.Simulation)
	t.Parallel()
	w := newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		p.BlockIntervalMS, p.MaxBlockBytes, p.MaxDataBytes = 10_000, 1_000_000, 32<<10
	})
	text, senders := strings.Repeat("x", 32<<10), 0
	fill := func(data string) {
		for i := range 9 {
			src := chain.Source{Origin: chain.FromGossip, Peer: fmt.Sprint("flood ", i)}
			for err := error(nil); !errors.Is(err, chain.ErrPolicy); {
				if err != nil {
					t.Fatal(err)
				}
				senders++
				err = w.submit(src, w.rules.Sign(chain.Transaction{Data: data}, key(fmt.Sprint("flood ", senders))))
			}
		}
	}
	mine := func(blocks int) (bytes int) {
		for range blocks {
			fill(text)
			w.now = w.now.Add(10 * time.Second)
			b, _, err := w.ledger.Template(addressOf(w.rules, "miner"), "")
			if err != nil {
				t.Fatal(err)
			}
			b.Header.Hash = b.ComputeHash()
			if _, err := w.ledger.AddBlocks(chain.Source{Origin: chain.FromMiner}, chain.NewBlock(b.Header, b.Transactions)); err != nil {
				t.Fatal(err)
			}
			bytes += len(b.Raw())
		}
		return bytes
	}
	saved := mine(20)
	t.Logf("the first 20 blocks: %d bytes", saved)
	if saved < 16_000_000 || saved > 18_000_000 {
		t.Errorf("the first 20 blocks: want 16 MiB, got %d bytes", saved)
	}
	const tenMinutes, day = 60, 24 * 6 // in blocks, and in ten minutes
	first := mine(tenMinutes)
	var err error
	if w.ledger, err = ledger.Open(w.store, w.rules, ledger.Config{Now: func() time.Time { return w.now }}); err != nil {
		t.Fatal(err)
	}
	daily := (first + mine(tenMinutes)) * day / 2
	t.Logf("then %d bytes a day", daily)
	if daily < 120_000_000 || daily > 160_000_000 {
		t.Errorf("want 138 MB a day, got %d bytes", daily)
	}
	fill(text)
	fill("") // the rest of the share
	small, paying := w.rules.Sign(chain.Transaction{Data: "small"}, key("bob")), w.rules.Sign(chain.Transaction{Data: text, Fee: 1}, key("alice"))
	if err := errors.Join(w.submit(fromPeer, small), w.submit(fromPeer, paying)); err != nil {
		t.Fatal(err)
	}
	mine(3)
	for _, tx := range []*chain.Transaction{small, paying} {
		if s, err := w.ledger.Transactions().Status(tx.ID()); err != nil || s.State != ledger.TxIncluded {
			t.Errorf("after three blocks: want it included, got %s, %v", s.State, err)
		}
	}
}

// TestFirstTemplateReadsBlocksOneByOne checks that the first template after a start, which
// needs the sizes of many blocks, holds only one of them in memory and does not lock the
// ledger. It reads each block once, although new ones arrive meanwhile.
func TestFirstTemplateReadsBlocksOneByOne(t *testing.T) {
	tier.Need(t, tier.Slow)
	const blocks, arrive, size = 20, 3, 1_000_000
	w := newWorldOn(t, uncached{vfs.NewMem()}, func(p *chain.Params) { p.MaxBlockBytes, p.MaxDataBytes = size, 32<<10 })
	text, parent, added := strings.Repeat("x", 32<<10), "g", 0
	for i := range blocks + arrive {
		var txs []*chain.Transaction
		for j := range size/(32<<10) - 1 {
			txs = append(txs, w.rules.Sign(chain.Transaction{Nonce: uint64(i), Data: text}, key(fmt.Sprint(j))))
		}
		name := fmt.Sprint(i)
		w.grow(name, parent, txs...)
		parent = name
	}
	addNext := func() {
		if _, err := w.fetch(fmt.Sprint(added)); err != nil {
			t.Fatal(err)
		}
		added++
	}
	for range blocks {
		addNext()
	}
	again, err := ledger.Open(w.store, w.rules, ledger.Config{Now: func() time.Time { return w.now }})
	if err != nil {
		t.Fatal(err)
	}
	w.ledger = again
	heap := func() int64 {
		runtime.GC()
		runtime.GC() // the second call frees the content of a sync.Pool
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for tick := time.Tick(time.Millisecond); ; <-tick { // until the store has merged its tables, which takes memory
		if m, open := w.store.Metrics(); !open || m.Flush.NumInProgress+m.Compact.NumInProgress == 0 {
			break
		}
	}
	before, most, count := heap(), int64(0), 0
	w.read = func() {
		count++
		again.Account("") // would hang if the ledger were locked
		if count < blocks {
			most = max(most, heap()-before)
		} else if added < blocks+arrive {
			addNext()
		}
	}
	_, _, err = again.Template(addressOf(w.rules, "miner"), "")
	w.read = nil
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d blocks read, at most %d bytes in memory", count, most)
	if count != blocks+arrive || most > 4*size {
		t.Errorf("want %d blocks read and at most %d bytes in memory, got %d and %d", blocks+arrive, 4*size, count, most)
	}
}
