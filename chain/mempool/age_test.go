package mempool

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestWaitingSinceIsTheArrivalOfTheOldestWithoutAGap(t *testing.T) {
	p := New(Config{})
	add := func(sender int, nonce uint64) {
		if _, err := p.Add(pays(senderAddress(sender), nonce, uint64(sender)), api, rich(0), start.Add(time.Duration(sender)*time.Second)); err != nil {
			t.Fatal(err)
		}
	}
	for sender := 1; sender <= 10; sender++ {
		add(sender, 1)
	}
	if since, found := p.WaitingSince(); found {
		t.Errorf("all transactions wait behind a gap, but got %v", since)
	}
	for sender := 30; sender > 10; sender-- {
		add(sender, 0)
	}
	if since, found := p.WaitingSince(); !found || !since.Equal(start.Add(11*time.Second)) {
		t.Errorf("want the arrival of sender 11, got %v, %v", since, found)
	}
	from := senderAddress(40)
	undone := chain.NewBlock(chain.Header{}, []*chain.Transaction{pays(from, 0, 1)})
	p.UpdateTip([]Step{{Revert: true, Block: undone, Diff: chain.Diff{{Address: from, Old: rich(0), New: rich(1)}}}}, start.Add(time.Minute))
	if since, found := p.WaitingSince(); !found || !since.IsZero() {
		t.Errorf("want the zero time with a reverted transaction, got %v, %v", since, found)
	}
}
