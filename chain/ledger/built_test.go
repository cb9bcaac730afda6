package ledger_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// A program can replace a transaction of a decoded block, whose bytes then still have the original.
func TestBuiltTransactionInADecodedBlockIsNotExecuted(t *testing.T) {
	w := newWorld(t)
	b := w.grow("a", "g", w.pay("alice", "bob", 0, 1))
	b.Transactions[0] = w.pay("alice", "bob", 0, 500)
	if _, err := w.ledger.AddBlocks(chain.Source{}, b); err != nil {
		t.Fatal(err)
	}
	bob, err := w.ledger.Account(addressOf(w.rules, "bob"))
	if err != nil || bob.Balance != 1 {
		t.Errorf("want the payment of 1 that is in the block's bytes, got a balance of %d: %v", bob.Balance, err)
	}
}
