package node

import (
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

func TestNodeThatIsAMomentBehindABurstOfPairsIsComplete(t *testing.T) {
	for _, row := range []struct {
		rules, lacks uint64
		tipAge       time.Duration
		want         bool
	}{
		{chain.SlotRules, 25, time.Hour, false},
		{chain.SlotRules, 26, time.Second, true},
		{chain.PairRules, 300, time.Second, false},
		{chain.PairRules, 300, 6 * time.Second, true},
		{chain.PairRules, 2, time.Hour, false},
	} {
		state := chainsync.State{Proven: true, Height: 10, Target: 10 + row.lacks}
		if got := lagsFar(state, 200*time.Millisecond, row.rules, row.tipAge); got != row.want {
			t.Errorf("%+v: got %t", row, got)
		}
	}
}

func TestProducerWaitsForFreeHeadersOnlyAfterItsStart(t *testing.T) {
	sync := chainsync.State{Proven: true, Height: 3, Target: 9}
	if why := whyNoBlocksYet(sync, true); why != "" {
		t.Errorf("headers alone stop the producer: %s", why)
	}
	sync.Claimed = true
	if whyNoBlocksYet(sync, true) == "" {
		t.Error("the producer does not wait for its peers after its start")
	}
}
