package sync

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// transactions returns count transactions of one sender, each with size bytes of data.
func transactions(rules *chain.Rules, count, size int) (txs []*chain.Transaction) {
	for i := range count {
		txs = append(txs, rules.Sign(chain.Transaction{Nonce: uint64(i), Data: strings.Repeat("x", size)}, make([]byte, 32)))
	}
	return txs
}

func (n *testNode) pullFrom(peers ...*testPeer) {
	ctx, cancel := context.WithCancel(n.t.Context())
	done := make(chan struct{})
	n.connect(0, peers...)
	for _, p := range peers {
		go func() { n.PullTransactions(ctx, p.ID); done <- struct{}{} }()
	}
	n.t.Cleanup(func() {
		cancel()
		for range peers {
			<-done
		}
	})
}

func TestSilentPeersDoNotDelayTransactions(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		good := &testPeer{pool: transactions(rules, MaxTransactions+1, 0)}
		peers := []*testPeer{good}
		for range 5 {
			peers = append(peers, &testPeer{pool: transactions(rules, 1, 1), delay: silent("transactions")})
		}
		n.pullFrom(peers...)
		time.Sleep(time.Second)
		if got := len(n.ledger.TransactionIDs(0)); got != len(good.pool) {
			t.Errorf("got %d transactions, want %d", got, len(good.pool))
		}
		for _, p := range peers {
			if e := n.net.Record(p.ID).Events; len(e) > 0 {
				t.Errorf("want no events, got %+v", e)
			}
		}
	})
}

func TestEqualPoolsAreComparedLessOften(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		p := &testPeer{pool: transactions(rules, 3, 0)}
		n.pullFrom(p)
		time.Sleep(time.Minute)
		if got := n.asked(p, "pool"); got < 4 || got > 6 { // one after 5 s, the others every 15 s
			t.Errorf("got %d requests in a minute, want 4 to 6", got)
		}
	})
}

// TestRejectedTransactionsDoNotBlockOthers also checks that a pull does not fetch rejected
// transactions endlessly.
func TestRejectedTransactionsDoNotBlockOthers(t *testing.T) {
	const count, size = 50, 9000
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		p := &testPeer{pool: transactions(rules, count, size)}
		last := p.pool[count-1].ID()
		n.ledger.accepts = func(tx *chain.Transaction) bool { return tx.ID() == last }
		n.pullFrom(p)
		synctest.Sleep(10 * time.Minute)
		if got := n.ledger.TransactionIDs(0); len(got) != 1 || got[0] != last {
			t.Errorf("got transactions %v in the pool, want only %s", got, last)
		}
		if most := n.asked(p, "pool") * (maxRefused/size + 2); n.ledger.refusals > most {
			t.Errorf("got %d rejected transactions, want at most %d", n.ledger.refusals, most)
		}
	})
}
