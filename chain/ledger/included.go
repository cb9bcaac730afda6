package ledger

import (
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

const (
	keptIncluded = 14_000 // ids that lastIncluded has at least, once so many were included
	notedBlocks  = 8      // of one change of the best chain
)

// lastIncluded has the ids of the newest transactions of the best chain. Under load, many copies arrive
// after their block, and looking for each in a large store would take longer than adding a new one. It
// is safe for concurrent use.
type lastIncluded struct {
	mu         sync.RWMutex
	young, old map[chain.Hash]struct{} // guarded by mu
}

// update follows a change of the best chain. Of catching up, it notes only the last blocks.
func (l *lastIncluded) update(batch *store.Batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.young == nil {
		l.young, l.old = map[chain.Hash]struct{}{}, map[chain.Hash]struct{}{}
	}
	for _, r := range batch.Revert {
		for _, t := range r.Block.Transactions {
			delete(l.young, t.ID())
			delete(l.old, t.ID())
		}
	}
	for _, a := range batch.Apply[max(0, len(batch.Apply)-notedBlocks):] {
		for _, t := range a.Block.Transactions {
			if len(l.young) == keptIncluded {
				clear(l.old)
				l.young, l.old = l.old, l.young
			}
			l.young[t.ID()] = struct{}{}
		}
	}
}

func (l *lastIncluded) has(id chain.Hash) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	_, young := l.young[id]
	_, old := l.old[id]
	return young || old
}
