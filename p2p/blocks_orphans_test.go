package p2p

import (
	"testing"
	"testing/synctest"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOrphansWaitOnlyInLimitedNumberAndTime(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, newMemory(rules), nil)
		parent := child(rules.GenesisState(), "parent")
		limit := blockCheckLimit(rules.Params) / 4
		results := make(chan bool, limit+1)
		wait := func(prev chain.Hash) { results <- a.gossip.awaitParent(t.Context(), &chain.Header{PrevHash: prev}) }
		go wait(parent.Hash)
		for range limit - 1 {
			go wait(chain.Hash{1})
		}
		synctest.Wait()
		go wait(parent.Hash)
		synctest.Wait()
		if len(results) != 1 || <-results {
			t.Fatalf("want %d orphans to wait, and one more to be dropped", limit)
		}
		if _, err := a.AddBlocks(chain.Source{}, parent); err != nil {
			t.Fatal(err)
		}
		if !<-results {
			t.Error("an orphan was dropped although its parent has come")
		}
		synctest.Sleep(orphanWait)
		if got := len(results); got != limit-1 {
			t.Errorf("want %d orphans to be dropped after %s, got %d", limit-1, orphanWait, got)
		}
	})
}
