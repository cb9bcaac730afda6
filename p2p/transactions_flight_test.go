package p2p

import (
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestBatchWaitsOnlyForTransactionsBeforeItsOwn(t *testing.T) {
	relay := newTxRelay(nil)
	mark := func(want []chain.Hash, wantEarlier []chan struct{}, ids ...chain.Hash) chan struct{} {
		t.Helper()
		done := make(chan struct{})
		if marked, earlier := relay.markInFlight("", ids, nil, done); !slices.Equal(marked, want) || !slices.Equal(earlier, wantEarlier) {
			t.Errorf("want %v after %v, got %v after %v", want, wantEarlier, marked, earlier)
		}
		return done
	}
	a, b, c, d := chain.Hash{1}, chain.Hash{2}, chain.Hash{3}, chain.Hash{4}
	first := mark([]chain.Hash{a, b}, nil, a, a, b)
	mark([]chain.Hash{c}, []chan struct{}{first}, a, b, c)
	mark([]chain.Hash{d}, nil, d, c)
	mark(nil, nil, a, d)
	relay.release([]chain.Hash{a, b}, first)
	<-first
	mark([]chain.Hash{a}, nil, a)
}
