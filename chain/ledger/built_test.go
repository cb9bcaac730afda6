package ledger_test

import (
	"errors"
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

func TestBuiltTransactionIsNotExecutedAfterAPanicEither(t *testing.T) {
	w := newBuggyWorld(t)
	b := w.grow("p", "g", w.pay("alice", "bob", 0, 1))
	b.Transactions[0] = w.pay("alice", "bob", 7, 1)
	if _, err := w.ledger.AddBlocks(chain.Source{}, b); !errors.Is(err, chain.ErrRulePanicked) {
		t.Errorf("want the panic, since the transaction in the block's bytes is valid, got %v", err)
	}
}

// Sync checks blocks without a lock, and checking a signature writes a mark into the transaction.
func TestSyncGetsNoTransactionThatItWouldMark(t *testing.T) {
	w := newWorld(t)
	built := w.pay("alice", "bob", 0, 1)
	pool := w.ledger.Transactions()
	if _, err := pool.AddTransaction(chain.Source{}, built); err != nil {
		t.Fatal(err)
	}
	if got := pool.VerifiedTransaction(built.ID()); got != nil && !got.Verified() {
		t.Error("the pool hands out a transaction that is not marked as verified")
	}
}
