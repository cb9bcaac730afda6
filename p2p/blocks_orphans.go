package p2p

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

const (
	// orphanWait is how long a block may wait for its ancestors. Sync needs four round trips for them.
	orphanWait = 3 * time.Second
	// maxOrphanGap is how far above the tip such a block may be. A node that is further behind has to catch up first.
	maxOrphanGap = 32
)

// handleOrphan deals with a block from gossip whose parent this node does not have. It fetches
// the parent from the sender and checks the header again. If more is missing, sync fetches the
// sender's chain.
func (g *gossip) handleOrphan(ctx context.Context, from peer.ID, h *chain.Header) error {
	g.fetchParent(ctx, from, h)
	err := g.n.ledger.CheckHeader(h)
	if !errors.Is(err, chain.ErrUnknownParent) {
		return err
	}
	g.n.refreshStatus(from, h.Height) // its status wakes sync if its chain has more work
	if g.mayWait(h) && g.awaitParent(ctx, h) {
		return g.n.ledger.CheckHeader(h)
	}
	return err
}

// mayWait reports whether a validator has signed a block that is a little above the tip. Pairs
// have already waited in checkHeaderAfterParent.
func (g *gossip) mayWait(h *chain.Header) bool {
	l := g.n.ledger
	if !g.n.rules.Params.HasSchedule() || g.n.hasPairs() || l.Final().Validators[h.Miner] == 0 {
		return false
	}
	tip := l.Tip().Tip.Height
	return h.Height > tip && h.Height-tip <= maxOrphanGap
}

// awaitParent reports whether the parent of a block is stored within orphanWait. If a round trip takes
// longer than a slot, a new block appears during each request, so a node that dropped all orphans would
// never get back to following gossip. Orphans occupy at most a quarter of the topic's concurrent checks.
func (g *gossip) awaitParent(ctx context.Context, h *chain.Header) bool {
	defer g.orphans.Add(-1)
	if g.orphans.Add(1) > g.topics[topicBlocks].maxChecks/4 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, orphanWait)
	defer cancel()
	return g.awaitStored(ctx, h.PrevHash)
}

// awaitStored reports whether a block is stored before ctx ends.
func (g *gossip) awaitStored(ctx context.Context, hash chain.Hash) bool {
	for {
		changed := g.n.ledger.Changed()
		stored, err := g.n.ledger.Has(hash)
		if stored || err != nil {
			return stored
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// fetchParent tries to get the parent of a block from the block's sender, which takes one
// round trip. It fetches one parent at a time from each known peer, and one from all others
// together, so that orphans cannot occupy all concurrent checks.
func (g *gossip) fetchParent(ctx context.Context, from peer.ID, h *chain.Header) {
	if g.n.client.IsSlow(from) {
		return // The parent would not arrive in time, and sync fetches it anyway.
	}
	var group peer.ID
	if g.n.isKnown(from) {
		group = from
	}
	if _, busy := g.fetchingParent.LoadOrStore(group, true); busy {
		return
	}
	defer g.fetchingParent.Delete(group)
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() { // If each block waited for the answer, the next one would be an orphan too.
		if g.awaitStored(ctx, h.PrevHash) {
			cancel()
		}
	})
	parents, err := g.n.sync.FetchBlocks(ctx, chainsync.Peer{ID: from}, []chain.Hash{h.PrevHash})
	src := gossipSource(from)
	if err == nil && len(parents) == 1 && g.n.ledger.CheckBlock(src, parents[0]) == nil {
		_ = g.addBlock(src, parents[0]) // if it fails, the block's parent is still unknown
	}
}
