package sim

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestRecordPassesTheFloodOfAnotherKey has four validators, and a fifth node that makes no blocks. One
// key uses up the budget for free records, and then keeps the pools as full as it can. Other keys
// record through the flooded node and through others.
func TestRecordPassesTheFloodOfAnotherKey(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for name, flooded := range map[string]int{"through a validator": 0, "through another node": 4} {
		t.Run(name, func(t *testing.T) {
			if flooded == 0 {
				tier.Need(t, tier.Long)
			}
			synctest.Test(t, func(t *testing.T) {
				cfg := scheduleConfig(time.Second)
				cfg.Nodes, cfg.HashPower, cfg.Lean, cfg.Chain.MaxBlockBytes = 5, powers(1, 1, 1, 1, 0), true, 1<<20
				s := New(t, cfg)
				time.Sleep(10 * time.Second)
				n := s.Nodes[flooded]
				next, key := unsignedRecord(0, "")
				flood := func(size, most int) {
					for range most {
						next.Data = strings.Repeat("x", size)
						if err := n.Node.SubmitTransaction(t.Context(), s.sign(next, key)); errors.Is(err, chain.ErrPolicy) {
							return
						} else if next.Nonce++; err != nil {
							t.Fatal(err)
						}
					}
				}
				for range 23 { // all but some 200 kB, which the first small records take
					flood(90_000, 8)
					s.await("an empty pool", time.Minute, func() bool { return n.Ledger().Pool().Len() == 0 })
				}
				var slowest time.Duration
				for i := range 24 {
					flood(110, 5000)
					at := []int{flooded, flooded, 1 + i%3}[i%3]
					id := s.Record(at)
					slowest = max(slowest, s.await(fmt.Sprintf("record %d through node %d in a block", i, at), 3*time.Second, func() bool {
						_, err := s.Nodes[at].Ledger().Store().Transaction(id)
						return err == nil
					}))
				}
				if waiting := n.Ledger().Pool().Len(); waiting < 4000 {
					t.Errorf("only %d records of the flood wait", waiting)
				}
				t.Logf("the slowest record took %v", slowest)
			})
		})
	}
}
