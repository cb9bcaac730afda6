package mempool

import (
	"errors"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func acceptOrder(*chain.Transaction) error { return nil }

func firstTwo(a chain.Address) bool { return a == senderAddress(0) || a == senderAddress(1) }

func orderOf(sender int, nonce uint64) *chain.Transaction {
	return chain.NewTransaction(chain.Transaction{From: senderAddress(sender), To: chain.SystemAddress, Nonce: nonce})
}

func TestOnlyFourOrdersOfAValidatorNeedNoFee(t *testing.T) {
	p := New(Config{MinFee: 1, CheckOrder: acceptOrder, IsValidator: firstTwo})
	for nonce := range uint64(4) {
		mustAdd(t, p, orderOf(0, nonce), rich(0))
	}
	for name, tx := range map[string]*chain.Transaction{"fifth": orderOf(0, 4), "stranger": orderOf(2, 0), "record": pays(senderAddress(1), 0, 0)} {
		if _, err := p.Add(tx, api, rich(0), start); !errors.Is(err, chain.ErrPolicy) {
			t.Errorf("%s: want ErrPolicy, got %v", name, err)
		}
	}
}

// TestPriorityTakesHalfOfABlock has a stolen key put 30 records before an order. The order of
// another validator comes later.
func TestPriorityTakesHalfOfABlock(t *testing.T) {
	p := New(Config{CheckOrder: acceptOrder, IsValidator: firstTwo})
	for nonce := range uint64(30) {
		mustAdd(t, p, pays(senderAddress(0), nonce, 0), rich(0))
	}
	honest, paid := orderOf(1, 0), pays(senderAddress(2), 0, 9)
	for _, tx := range []*chain.Transaction{orderOf(0, 30), paid, honest} {
		mustAdd(t, p, tx, rich(0))
	}
	const space = 20 * chain.MinTransactionBytes
	view := func(chain.Address) (chain.Account, error) { return rich(0), nil }
	for budget, want := range map[uint64]int{0: 11, space: 19} {
		got, err := p.Select(overlay(view), TemplateLimits{Bytes: space, ZeroFeeBytes: budget})
		if err != nil || len(got) != want || got[0] != honest || got[10] != paid {
			t.Errorf("budget %d: want %d, the honest order first and the paid one in the middle; got %d, %v", budget, want, len(got), err)
		}
	}
}
