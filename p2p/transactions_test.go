package p2p

import (
	"slices"
	"testing"

	"github.com/oasisprotocol/curve25519-voi/primitives/ed25519"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestOutboxIsBoundedAndSkipsWhatThePeerHas(t *testing.T) {
	const excess = 10
	txs := records(testRules(t, "one"), 1)
	for tx := *txs[0]; len(txs) < maxOutbox+excess; { // the signatures do not matter
		tx.Nonce++
		txs = append(txs, chain.NewTransaction(tx))
	}
	box := newOutbox("")
	if unsent := box.add(txs[:maxOutbox]); unsent != 0 {
		t.Errorf("want room for %d transactions, but %d were dropped", maxOutbox, unsent)
	}
	if unsent := box.add(txs[maxOutbox:]); unsent != excess {
		t.Errorf("want %d dropped, got %d", excess, unsent)
	}
	txs = txs[excess:]
	box.remove(map[chain.Hash][]byte{txs[1].ID(): txs[1].Raw(), {}: {}})
	txs = slices.Delete(txs, 1, 2)
	size := 0
	for range 10 {
		got := box.take()
		for _, tx := range got {
			size += len(tx.Raw())
		}
		if size >= 2*maxBatchBytes || !slices.Equal(got, txs[:len(got)]) {
			t.Fatalf("want the next transactions that fit into one write, got %d of %d bytes", len(got), size)
		}
		txs, size = txs[len(got):], 0
	}
	if len(txs) > 0 {
		t.Errorf("want all transactions taken, %d are left", len(txs))
	}
}

// TestTransactionsReachEachNodeOfALine has one node in the middle, which must relay them.
func TestTransactionsReachEachNodeOfALine(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b, c := startLine(t, rules)
		txs := records(rules, 200)
		b.reputation.Limits(a.host.ID()).Ignored.SetBurst(50) // accepted transactions do not count
		for _, tx := range txs {
			a.PublishTransaction(tx)
		}
		await(t, "all transactions", func() bool { return len(c.TransactionIDs(len(txs))) == len(txs) })
		if got := a.messageCount(topicTransactions, "duplicate"); got != 0 {
			t.Errorf("want none sent back, got %d", got)
		}
	})
}

func TestSenderOfABadTransactionIsPenalized(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b, c := startLine(t, rules)
		good := records(rules, 1)[0]
		forged := *good
		forged.Data = "another text"
		a.PublishTransaction(chain.NewTransaction(forged))
		await(t, "a penalty", func() bool { return b.eventOf(a, reputation.EventPenalized).Times > 0 })
		if d := b.eventOf(a, reputation.EventPenalized); d.Times != 1 || d.Reason != reputation.ReasonBadTransaction {
			t.Errorf("want one penalty, got %+v", d)
		}
		await(t, "the valid transaction", func() bool {
			a.txRelay.broadcast("", good) // again and again, because the rejection has ended the stream
			return len(c.TransactionIDs(10)) == 1
		})
		if d := c.eventOf(b, reputation.EventPenalized); d.Times != 0 {
			t.Errorf("want no penalty for the relaying peer, got %+v", d)
		}
	})
}

// panickingKeys is a cache of keys that panics when a certain sender's signature is checked.
type panickingKeys struct{ sender chain.Address }

func (k panickingKeys) Get(a chain.Address) (*ed25519.ExpandedPublicKey, bool) {
	if a == k.sender {
		panic("a bug in checking signatures")
	}
	return nil, false
}

func (panickingKeys) Add(chain.Address, *ed25519.ExpandedPublicKey) bool { return false }

func TestPanicDropsOnlyOneTransactionOfABatch(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		var txs []*chain.Transaction
		var lines [][]byte
		for i := range 20 {
			txs = append(txs, rules.Sign(chain.Transaction{}, slices.Repeat([]byte{byte(i)}, 32)))
			lines = append(lines, txs[i].Raw())
		}
		bad := *rules
		bad.KeyCache = panickingKeys{txs[7].From}
		n := start(t, newMemory(&bad), nil)
		if _, err := n.txRelay.receive("peer", lines); err != nil {
			t.Fatal(err)
		}
		want := slices.Delete(txs, 7, 8)
		for _, tx := range want {
			if !slices.Contains(n.TransactionIDs(len(lines)), tx.ID()) {
				t.Errorf("want transaction %s in the pool", tx.ID())
			}
		}
		if got := n.messageCount(topicTransactions, "ignore"); got != 1 || len(n.TransactionIDs(len(lines))) != len(want) {
			t.Errorf("want one ignored and the others in the pool, got %d", got)
		}
	})
}
