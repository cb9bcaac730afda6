package system_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestForecastFitsTheStore writes a day of lone records, and compares the estimated growth with the real one.
func TestForecastFitsTheStore(t *testing.T) {
	tier.Need(t, tier.Slow)
	for _, validators := range tier.Size([]int{40}, []int{1, 4, 16, 100}, []int{1, 4, 16, 100}) {
		t.Run(fmt.Sprint(validators), func(t *testing.T) {
			const pairs = 400
			load := pastLoad{pairs: pairs, records: 1, every: 24 * time.Hour / pairs}
			c := consortiumOfSize(t, "lp2pnode", 0, validators)
			c.beginAt(t, time.Now().Add(-2*24*time.Hour-3*time.Second))
			dir := t.TempDir()
			c.addHistory(t, dir, load)
			before := compactStore(t, dir)
			c.addHistory(t, dir, load)
			grown := float64(compactStore(t, dir) - before)

			n := nodetest.Start(t, node.Config{DataDir: dir, Params: c.rules.Params, MembersOnly: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}})
			nodetest.Await(t, "an estimate", func() bool { return n.Usage().GrowthPerDay > 0 })
			estimate := float64(n.Usage().GrowthPerDay)
			t.Logf("a pair takes %.0f bytes, and the node estimates %.0f", grown/pairs, estimate/pairs)
			if math.Abs(estimate-grown) > 0.15*grown {
				t.Error("the estimate is off by more than 15%")
			}
		})
	}
}
