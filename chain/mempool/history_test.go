package mempool

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestPoolRemembersTheLastDroppedTransactionOfEachNonce(t *testing.T) {
	p, from := New(Config{}), senderAddress(0)
	replaced, first, second := pays(from, 0, 1), pays(from, 0, 50), pays(from, 1, 1)
	for _, tx := range []*chain.Transaction{replaced, first, second} {
		mustAdd(t, p, tx, rich(0))
	}
	if id := p.DroppedAt(from, 0); id != (chain.Hash{}) {
		t.Errorf("the replaced transaction %s counts as dropped", id)
	}
	p.Expire(start.Add(maxAge))
	for nonce, want := range []chain.Hash{first.ID(), second.ID(), {}} {
		if got := p.DroppedAt(from, uint64(nonce)); got != want {
			t.Errorf("nonce %d: want %s, got %s", nonce, want, got)
		}
	}
	if sender, nonce, found := p.DroppedNonce(second.ID()); sender != from || nonce != 1 || !found {
		t.Errorf("want nonce 1, got %d of %s, found: %t", nonce, sender, found)
	}

	refused := pays(from, 1, 2)
	p.remember(refused.ID(), slot{from, 1}, Removal{Reason: RemovedInvalid, Why: "a rule"})
	if id := p.DroppedAt(from, 1); id != (chain.Hash{}) {
		t.Errorf("want no transaction after one that a rule refuses, got %s", id)
	}
	for _, id := range []chain.Hash{replaced.ID(), refused.ID(), {1}} {
		if _, _, found := p.DroppedNonce(id); found {
			t.Errorf("%s counts as dropped", id)
		}
	}
}

func TestPoolRemembersTheNonceOfAnEvictedPaymentButNotOfARecord(t *testing.T) {
	p, from := New(Config{}), senderAddress(0)
	record := pays(from, 0, 1)
	payment := chain.NewTransaction(chain.Transaction{From: from, Nonce: 1, To: senderAddress(1), Amount: 5})
	p.noteRemoved([]*entry{{tx: record}, {tx: payment}}, Removal{Reason: RemovedEvicted})
	if first, second := p.DroppedAt(from, 0), p.DroppedAt(from, 1); first != (chain.Hash{}) || second != payment.ID() {
		t.Errorf("want only the payment, got %s and %s", first, second)
	}
}
