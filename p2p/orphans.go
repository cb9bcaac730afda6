package p2p

import (
	"context"
	"errors"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// handleOrphan deals with a block from gossip whose parent this node does not have. The
// node does not keep such a block. It fetches the parent from the sender and checks the
// header again. If more is missing, sync fetches the sender's chain.
func (g *gossip) handleOrphan(ctx context.Context, from peer.ID, h *chain.Header) error {
	g.fetchParent(ctx, from, h)
	err := g.n.ledger.CheckHeader(h)
	if errors.Is(err, chain.ErrUnknownParent) {
		g.n.refreshStatus(from, h.Height) // its status wakes sync if its chain has more work
	}
	return err
}

// fetchParent tries to get the parent of a block from the block's sender, which takes one
// round trip. It fetches one parent at a time, so that orphans cannot occupy all
// validators.
func (g *gossip) fetchParent(ctx context.Context, from peer.ID, h *chain.Header) {
	if !g.fetchingParent.TryLock() {
		return
	}
	defer g.fetchingParent.Unlock()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	parents, err := g.n.sync.FetchBlocks(ctx, chainsync.Peer{ID: from}, []chain.Hash{h.PrevHash})
	src := gossipSource(from)
	if err == nil && len(parents) == 1 && g.n.ledger.CheckBlock(src, parents[0]) == nil {
		_ = g.addBlock(src, parents[0]) // if it fails, the block's parent is still unknown
	}
}
