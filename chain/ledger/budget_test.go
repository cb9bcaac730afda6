package ledger

import "testing"

func TestBudgetGrowsByItsRateHoweverCloseTheBlocksAre(t *testing.T) {
	for _, interval := range []uint64{1, 400, 1500} {
		z := zeroFeeBudget{rate: 1, most: 1000}
		for now := interval; now <= 6000; now += interval {
			z = z.apply(now, 0)
		}
		if got := z.at(6000); got != 6 {
			t.Errorf("a block each %d ms: want 6 bytes after 6 s, got %d", interval, got)
		}
	}
}
