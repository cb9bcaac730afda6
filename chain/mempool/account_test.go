package mempool

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func transfer(from, to int, nonce, amount, fee uint64) *chain.Transaction {
	return chain.NewTransaction(chain.Transaction{From: senderAddress(from), To: senderAddress(to), Nonce: nonce, Amount: amount, Fee: fee})
}

func TestRefusalForALowBalanceAddsUp(t *testing.T) {
	type txs = []*chain.Transaction
	for want, list := range map[string]txs{ // The last one is refused.
		"amount 1000 + fee 1":               {transfer(1, 2, 0, 1000, 1)},
		"amount 1 + fee 0 + 1000 pending":   {transfer(1, 2, 0, 990, 10), transfer(1, 2, 1, 1, 0)},
		"amount 100 + fee 40 + 883 pending": {transfer(1, 2, 0, 100, 0), transfer(1, 2, 1, 883, 0), transfer(1, 2, 0, 100, 40)},
		// A payment to oneself needs its amount, but only while it is executed.
		"amount 100 + fee 40 + 884 pending": {transfer(1, 2, 0, 100, 0), transfer(1, 1, 1, 884, 0), transfer(1, 2, 0, 100, 40)},
		"amount 999 + fee 0 + 2 pending":    {transfer(1, 1, 0, 500, 2), transfer(1, 2, 1, 999, 0)},
		"fee 40 + 990 pending":              {transfer(1, 1, 0, 100, 0), transfer(1, 2, 1, 990, 0), transfer(1, 1, 0, 100, 40)},
		"amount 990 + fee 40":               {transfer(1, 1, 0, 990, 0), transfer(1, 2, 1, 5, 0), transfer(1, 1, 0, 990, 40)},
	} {
		p := New(Config{})
		account := chain.Account{Balance: 1000}
		for _, tx := range list[:len(list)-1] {
			mustAdd(t, p, tx, account)
		}
		_, err := p.Add(list[len(list)-1], api, account, start)
		if got := fmt.Sprint(err); got != "rule balance: want "+want+", got 1000" {
			t.Errorf("want %q, got %s", want, got)
		}
	}
}

func TestPoolKnowsTheTransactionsAndTheDebitOfAnAccount(t *testing.T) {
	p := New(Config{})
	for _, tx := range []*chain.Transaction{transfer(1, 2, 0, 10, 1), transfer(2, 3, 0, 20, 1), transfer(3, 1, 0, 30, 1), transfer(1, 1, 1, 40, 1)} {
		mustAdd(t, p, tx, rich(0))
	}
	list, count, _ := p.EntriesOf(senderAddress(1), 2)
	var amounts []uint64
	for _, e := range list {
		amounts = append(amounts, e.Transaction.Amount)
	}
	if !slices.Equal(amounts, []uint64{40, 30}) || count != 3 {
		t.Errorf("want the latest two of three, got %d of %d", amounts, count)
	}
	if got := p.Debit(senderAddress(1)); got != 12 {
		t.Errorf("want a debit of 10 coins and two fees, got %d", got)
	}
}
