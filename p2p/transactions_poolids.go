package p2p

import (
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// idsLifetime is how long the ids of a full pool serve for comparisons, unless a block comes.
const idsLifetime = 2 * time.Second

// cachedIDs is a pool that remembers its best ids for a moment if it has more than it may list.
// Selecting them takes milliseconds, and a node compares its pool with that of each peer.
type cachedIDs struct {
	chainsync.Pool
	ledger Ledger

	mu    sync.Mutex
	ids   []chain.Hash // guarded by mu
	tip   chain.Hash   // guarded by mu
	until time.Time    // guarded by mu
}

// TransactionIDs implements chainsync.Pool. The caller must not change the result.
func (c *cachedIDs) TransactionIDs(limit int) []chain.Hash {
	tip := c.ledger.Tip().Tip.Hash
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.ids) != limit || tip != c.tip || !time.Now().Before(c.until) {
		c.ids, c.tip, c.until = c.Pool.TransactionIDs(limit), tip, time.Now().Add(idsLifetime)
	}
	return c.ids
}
