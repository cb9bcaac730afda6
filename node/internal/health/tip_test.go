package health

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestExpectedWaitFollowsTheFallingDifficultyAtEachHeight(t *testing.T) {
	p := testParams()
	p.InitialDifficulty = 1 << 40
	rules, err := chain.NewRules(p)
	if err != nil {
		t.Fatal(err)
	}
	tip := rules.GenesisState()
	for range p.RetargetWindow + 2 {
		header := tip.NextHeader("", "", tip.Tip.Timestamp+p.BlockIntervalMS)
		tip = tip.Extend(&header)
		now := time.UnixMilli(int64(header.Timestamp))
		// At a constant difficulty, this miner would need twelve days.
		if wait := ExpectedWait(tip, 1<<20, now); wait < 10*p.BlockInterval() || wait > 24*time.Hour {
			t.Fatalf("at height %d, want a wait of minutes or hours, got %s", header.Height, wait)
		}
	}
}
