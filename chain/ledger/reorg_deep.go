package ledger

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain/store"
)

// DeepReorg is the number of reverted blocks from which on a reorg of a chain without validators can take back a
// settled transaction. With validators, only final blocks are settled, and no reorg reverts one.
const DeepReorg = 6

// deepReorgMemory is how long RecentDeepReorg returns a reorg.
const deepReorgMemory = time.Hour

// RecentDeepReorg returns the latest reorg of the last hour that has reverted at least DeepReorg blocks of a chain without
// validators, or nil. Its Number may be missing. RecentDeepReorg never blocks.
func (l *Ledger) RecentDeepReorg() *store.Reorg {
	if r := l.deepReorg.Load(); r != nil && l.isRecent(r) {
		return r
	}
	return nil
}

func (l *Ledger) isRecent(r *store.Reorg) bool { return l.now().Sub(r.At) < deepReorgMemory }

func (l *Ledger) isDeep(r *store.Reorg) bool {
	return l.rules.Params.Validators == nil && r.Old.Height >= r.Fork.Height+DeepReorg
}

// loadDeepReorg finds the RecentDeepReorg of an earlier run. It ignores errors, because the store reports its own damage.
func (l *Ledger) loadDeepReorg() {
	const page = 100
	var before *uint64
	for l.rules.Params.Validators == nil {
		reorgs, _ := l.store.Reorgs(before, page)
		for _, r := range reorgs {
			if !l.isRecent(&r) {
				return
			}
			if l.isDeep(&r) {
				l.deepReorg.Store(&r)
				return
			}
		}
		if len(reorgs) < page {
			return
		}
		before = &reorgs[page-1].Number
	}
}
