package p2p

import (
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOutboxHoldsBackOnlyManyRelayedTransactions(t *testing.T) {
	var txs []*chain.Transaction
	for i := range uint64(minHeld + 3) {
		txs = append(txs, chain.NewTransaction(chain.Transaction{Nonce: i}))
	}
	order := []*chain.Transaction{chain.NewTransaction(chain.Transaction{To: chain.SystemAddress})}
	box, began := newOutbox(""), time.Now()
	expect := func(when string, after time.Duration, want []*chain.Transaction) {
		t.Helper()
		box.release(began.Add(after))
		if got := box.take(); !slices.Equal(got, want) {
			t.Fatalf("%s: got %d transactions, want %d", when, len(got), len(want))
		}
	}
	box.addLater(txs[:1], began)
	expect("a single one", 0, txs[:1])
	box.addLater(txs[1:minHeld+1], began)
	box.addLater(txs[minHeld+1:minHeld+2], began.Add(relayHold/2))
	box.addLater(order, began.Add(relayHold/2))
	expect("an order", relayHold/2, order)
	expect("many, and one that follows them", relayHold-1, nil)
	box.remove(map[chain.Hash][]byte{txs[1].ID(): txs[1].Raw()})
	expect("later, without the one that the peer has sent", relayHold, txs[2:minHeld+2])
	box.addLater(txs[minHeld+2:], began.Add(relayHold))
	expect("a single one again", relayHold, txs[minHeld+2:])
}
