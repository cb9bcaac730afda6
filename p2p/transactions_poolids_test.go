package p2p

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// countingPool has ten transactions.
type countingPool struct {
	chainsync.Pool
	reads int
}

func (p *countingPool) TransactionIDs(limit int) []chain.Hash {
	p.reads++
	return make([]chain.Hash, min(limit, 10))
}

func TestOnlyIDsOfAFullPoolAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, pool := newMemory(testRules(t, "one")), new(countingPool)
		c := &cachedIDs{Pool: pool, ledger: m}
		check := func(when string, limit, want int) {
			t.Helper()
			pool.reads = 0
			c.TransactionIDs(limit)
			if c.TransactionIDs(limit); pool.reads != want {
				t.Errorf("%s: want %d reads of the pool for two calls, got %d", when, want, pool.reads)
			}
		}
		check("all fit", 11, 2)
		check("full", 5, 1)
		m.mine(t, 1, "")
		check("after a block", 5, 1)
		time.Sleep(idsLifetime)
		check("later", 5, 1)
	})
}
