package ledger_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
)

var fromAPI = chain.Source{Origin: chain.FromAPI}

// smallPool holds about 20 records.
var smallPool = mempool.Config{MaxBytes: 64 << 10}

// reopen opens the ledger again with another pool.
func (w *world) reopen(pool mempool.Config) {
	w.t.Helper()
	var err error
	if w.ledger, err = ledger.Open(w.store, w.rules, ledger.Config{Now: func() time.Time { return w.now }, Pool: pool}); err != nil {
		w.t.Fatal(err)
	}
}

// records signs count records of 1 kB, from a nonce on.
func (w *world) records(from string, nonce, count, fee uint64) (txs []*chain.Transaction) {
	for i := range count {
		txs = append(txs, w.rules.Sign(chain.Transaction{Nonce: nonce + i, Fee: fee, Data: strings.Repeat("x", 750)}, key(from)))
	}
	return txs
}

func (w *world) mustSubmit(txs ...*chain.Transaction) {
	w.t.Helper()
	for _, added := range w.ledger.Transactions().AddTransactions(fromAPI, txs...) {
		if added.Err != nil {
			w.t.Fatal(added.Err)
		}
	}
}

// extend adds a block with these transactions to the tip.
func (w *world) extend(txs ...*chain.Transaction) {
	w.t.Helper()
	b := w.grow(fmt.Sprint("#", len(w.blocks)), w.names[w.ledger.Tip().Tip.Hash], txs...)
	if _, err := w.ledger.AddBlocks(fromSync, b); err != nil {
		w.t.Fatal(err)
	}
}

// mineTemplate adds a block with the transactions of a template, and returns them.
func (w *world) mineTemplate() []*chain.Transaction {
	w.t.Helper()
	b, _, err := w.ledger.Template(addressOf(w.rules, "miner"), "")
	if err != nil {
		w.t.Fatal(err)
	}
	w.extend(b.Transactions...)
	return b.Transactions
}

// drain mines until a template is empty.
func (w *world) drain() {
	w.t.Helper()
	for len(w.mineTemplate()) > 0 {
	}
}

// revertAll replaces the best chain by a longer one that has only these transactions.
func (w *world) revertAll(txs ...*chain.Transaction) {
	w.t.Helper()
	names := []string{"g"}
	for i := range w.ledger.Tip().Tip.Height + 1 {
		names = append(names, fmt.Sprint("#", len(w.blocks)))
		w.grow(names[i+1], names[i], txs...)
		txs = nil
	}
	if _, err := w.fetch(names[1:]...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) requireState(want ledger.TxState, txs ...*chain.Transaction) {
	w.t.Helper()
	for i, tx := range txs {
		if s, err := w.ledger.Transactions().Status(tx.ID()); err != nil || s.State != want {
			w.t.Fatalf("transaction %d of %d: want %s, got %s (%s), %v", i, len(txs), want, s.State, s.Detail, err)
		}
	}
}
