package ledger_test

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestBytesDoNotChangeWhichTransactionsAreMissing(t *testing.T) {
	w := newWorld(t)
	txs := w.records("alice", 0, 4, 0)
	disguised := w.rules.Sign(chain.Transaction{Data: fmt.Sprintf(`,"from":"%s","nonce":9,`, txs[0].From)}, key("bob"))
	w.extend(txs[0], txs[1], disguised)
	w.mustSubmit(txs[2])
	all := [][]byte{
		txs[0].Raw(), txs[1].Raw(), txs[2].Raw(), disguised.Raw(), // known
		txs[3].Raw(), w.pay("alice", "bob", 1, 1).Raw(), w.pay("carol", "bob", 0, 0).Raw(), txs[3].Raw()[:900], []byte("junk"),
	}
	var ids []chain.Hash
	raw := map[chain.Hash][]byte{}
	for _, line := range all {
		id := sha256.Sum256(line)
		ids, raw[id] = append(ids, id), line
	}
	for _, raw := range []map[chain.Hash][]byte{nil, raw} {
		if got, err := w.ledger.Transactions().MissingRawTransactions(ids, raw); err != nil || !slices.Equal(got, ids[4:]) {
			t.Errorf("with %d transactions: want %v, got %v, %v", len(raw), ids[4:], got, err)
		}
	}
}

func TestEachTransactionOfALongListHasItsResult(t *testing.T) {
	w := newWorld(t)
	txs := w.records("alice", 0, 140, 0)
	txs[130], txs[138] = txs[0], txs[139]
	ready, errs := w.ledger.Transactions().AddEach(chain.Source{Origin: chain.FromGossip, Peer: "p"}, txs)
	for i := range txs {
		if known := i == 130 || i == 139; (errs[i] != nil) != known || ready[i] != (i < 130) {
			t.Errorf("transaction %d: ready %v, %v", i, ready[i], errs[i])
		}
	}
	if rows, err := w.store.Pending(); err != nil || len(rows) != 138 {
		t.Errorf("want 138 on disk, got %d, %v", len(rows), err)
	}
}
