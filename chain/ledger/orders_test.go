package ledger_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
)

// flood submits records until the pool refuses one, and returns the others.
func (w *world) flood(src chain.Source, from string, fee uint64) (txs []*chain.Transaction) {
	for {
		tx := w.rules.Sign(chain.Transaction{Nonce: uint64(len(txs)), Fee: fee}, key(from))
		if err := w.submit(src, tx); errors.Is(err, chain.ErrPolicy) {
			return txs
		} else if err != nil {
			w.t.Fatal(err)
		}
		txs = append(txs, tx)
	}
}

// TestOrderOfAValidatorPassesEveryLimit has bob, who owns no units, send an order without a fee.
func TestOrderOfAValidatorPassesEveryLimit(t *testing.T) {
	for name, before := range map[string]func(*world){
		"minimum fee":         func(w *world) { w.ledger.Pool().SetMinFee(1) },
		"full pool":           func(w *world) { w.flood(fromAPI, "alice", 1) },
		"share without a fee": func(w *world) { w.flood(fromAPI, "carol", 0) },
		"share of a peer":     func(w *world) { w.flood(fromPeer, "carol", 0) },
		"own records":         func(w *world) { w.flood(fromAPI, "bob", 0) },
		"limit of a sender": func(w *world) {
			w.reopen(mempool.Config{MaxPerSender: 3})
			w.flood(fromAPI, "bob", 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newElection(t)
			w.extend()
			w.extend(w.pay("miner", "dave", 0, 50))
			w.reopen(mempool.Config{MaxBytes: 16 << 10})
			before(w)
			bob, err := w.ledger.Account(addressOf(w.rules, "bob"))
			order := w.propose("bob", bob.NextNonce, 0, "carol", 7)
			if err := errors.Join(err, w.submit(fromPeer, order)); err != nil {
				t.Fatal(err)
			}
			w.flood(fromSync, "eve", 0)
			w.flood(fromSync, "dave", 3)
			if at := slices.Index(w.mineTemplate(), order); at != int(order.Nonce) {
				t.Errorf("want the order at position %d of the block, got %d", order.Nonce, at)
			}
		})
	}
}

func TestOnlyPresentValidatorsHavePriority(t *testing.T) {
	w := newElection(t)
	bob, carol := w.records("bob", 0, 1, 0)[0], w.records("carol", 0, 1, 0)[0]
	w.mustSubmit(bob, w.propose("bob", 1, 0, "dave", 1), carol, w.propose("carol", 1, 0, "dave", 1))
	w.extend(w.propose("alice", 0, 0, "bob", 0), w.propose("alice", 1, 0, "carol", 1))
	paid := w.records("alice", 2, 1, 5)[0]
	w.mustSubmit(paid)
	if got := w.mineTemplate(); len(got) != 4 || got[0] != carol || got[2] != paid || got[3] != bob {
		t.Error("want carol's record and order, the paid record, and bob's record")
	}
}
