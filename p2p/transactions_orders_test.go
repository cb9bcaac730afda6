package p2p

import (
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func orderOf(rules *chain.Rules, nonce uint64) *chain.Transaction {
	return rules.Sign(chain.Transaction{To: chain.SystemAddress, Nonce: nonce}, make([]byte, 32))
}

func TestOrderLeavesTheOutboxFirst(t *testing.T) {
	rules := testRules(t, "one")
	txs, order, box := records(rules, 3), orderOf(rules, 0), newOutbox("")
	box.add(append(slices.Clone(txs), order))
	if first, second := box.take(), box.take(); !slices.Equal(first, []*chain.Transaction{order}) || !slices.Equal(second, txs) {
		t.Errorf("got %v, and then %v", first, second)
	}
}

func TestSomeOrdersOfAPeerPassWhileItsFloodIsIgnored(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		b.dial(t, a)
		awaitMesh(t, a, b)
		limits := b.reputation.Limits(a.host.ID())
		limits.Ignored.SetLimit(0)
		limits.Ignored.SetBurst(0)
		limits.Orders.SetBurst(1)
		order := orderOf(rules, 0)
		for _, tx := range append(records(rules, 10), order, orderOf(rules, 1)) {
			a.PublishTransaction(tx)
		}
		await(t, "the others to be ignored", func() bool { return b.messageCount(topicTransactions, "ignore") == 11 })
		await(t, "the first order", func() bool { return slices.Equal(b.TransactionIDs(100), []chain.Hash{order.ID()}) })
	})
}
