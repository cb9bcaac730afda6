// Package blockwatch looks at the blocks that a node gets, on all branches, for harm that no rule of consensus
// prevents: a producer that signs conflicting blocks, and growth that will fill the disk.
//
// It keeps only recent observations, in bounded memory. Its caller has the clock.
package blockwatch

import (
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Watch is safe for concurrent use. Its zero value is ready.
type Watch struct {
	mu        sync.Mutex
	conflicts conflicts // guarded by mu
	growth    growth    // guarded by mu
}

// Add notes a valid block that was not stored before.
func (w *Watch) Add(b *chain.Block, now time.Time) {
	w.AddHeader(&b.Header, now)
	if isOld(&b.Header, now) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.growth.add(b.Miner, uint64(len(b.Raw())), now)
}

// AddHeader notes a header with a valid seal, even if its block is refused. That happens to a second version if the first
// one is final already.
func (w *Watch) AddHeader(h *chain.Header, now time.Time) {
	if isOld(h, now) || h.Signature == (chain.Signature{}) { // Anybody can mine in the name of another.
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conflicts.add(h, now)
}

// isOld reports whether a block shows nothing about the present, as when the node catches up.
func isOld(h *chain.Header, now time.Time) bool {
	return now.Sub(time.UnixMilli(int64(h.Timestamp))) > window
}
