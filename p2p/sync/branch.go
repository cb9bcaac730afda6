package sync

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
)

// fetchedBranch is the newest part of the chain whose blocks are being fetched. Only contains is safe for concurrent use.
type fetchedBranch struct {
	ledger     Ledger
	onRuledOut func()
	part       atomic.Pointer[downloads.Branch]
	stop       func() // It ends the watch of part, or is nil.
}

// watch replaces the part, and calls onRuledOut if a conflicting block becomes final.
func (b *fetchedBranch) watch(ctx context.Context, part downloads.Branch) {
	b.stopWatch()
	b.part.Store(&part)
	b.stop = part.Watch(ctx, b.ledger, b.onRuledOut)
}

func (b *fetchedBranch) stopWatch() {
	if b.stop != nil {
		b.stop()
	}
}

func (b *fetchedBranch) contains(hash chain.Hash) bool {
	part := b.part.Load()
	return part != nil && slices.Contains(part.Hashes, hash)
}
