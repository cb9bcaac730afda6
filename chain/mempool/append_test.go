package mempool

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// TestAppendingEqualsOrderingAgain compares a sender after each Add, which mostly takes the short
// way of refreshAfter, with the result of refresh.
func TestAppendingEqualsOrderingAgain(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	p := New(Config{MaxPerSender: 1000, CheckOrder: acceptOrder, IsValidator: firstTwo})
	next, appended := map[chain.Address]uint64{}, 0
	for range 400 {
		from := senderAddress(random.IntN(4))
		tx := chain.Transaction{From: from, Nonce: next[from], Fee: random.Uint64N(2) * random.Uint64N(50)}
		switch random.IntN(20) {
		case 0:
			tx.Nonce++ // behind a gap
		case 1:
			tx.Nonce, tx.Fee = random.Uint64N(tx.Nonce+1), 100 // a replacement
		case 2:
			tx.To = chain.SystemAddress
		}
		if _, err := p.Add(chain.NewTransaction(tx), gossip(string(rune('a'+random.IntN(3)))), rich(0), start); err != nil {
			continue
		}
		s := p.senders[from]
		if next[from] = s.nextNonce(); s.priorityOrders == 0 && tx.Nonce+1 == next[from] {
			appended++
		}
		got := *s
		got.packages = slices.Clone(s.packages)
		unblocked := p.refresh(s)
		if len(unblocked) > 0 || got.ready != s.ready || got.last != s.last || got.priority != s.priority ||
			got.bestAt != s.bestAt || got.worstAt != s.worstAt || !slices.Equal(got.packages, s.packages) {
			t.Fatalf("after %+v: want %+v, got %+v", tx, *s, got)
		}
	}
	check(t, p)
	if appended < 100 {
		t.Errorf("only %d transactions were appended", appended)
	}
}
