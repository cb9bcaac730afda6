package sync

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestPanicOfARuleIsToldTheWorkThatHeadersHaveProved(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		n.ledger.mu.Lock()
		n.ledger.failure = &chain.RulePanicError{}
		n.ledger.mu.Unlock()
		requireTold := func(blocks uint64) {
			t.Helper()
			if got, want := n.ledger.provedWork.Load(), rules.GenesisState().Work.Add(blocks); got == nil || *got != want {
				t.Errorf("want the work %s, got %v", want, got)
			}
		}
		var answers atomic.Int32
		p := &testPeer{blocks: extend(rules, nil, MaxHeaders+10, "theirs"), delay: func(_ context.Context, request string) {
			if request == "headers" && answers.Add(1) == 2 {
				time.Sleep(5 * time.Second)
			}
		}}
		n.connect(1000, p) // It claims more than it has.
		time.Sleep(time.Second)
		requireTold(MaxHeaders)
		time.Sleep(5 * time.Second)
		requireTold(MaxHeaders + 10)
	})
}
