package p2p

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/guests"
)

// AwaitBurst waits until the caller may add blocks all at once without making a guest miss some, and returns how many, which
// is between 1 and wanted. A node without peers and guests may add them all. With peers it may add only one, because a peer
// would fetch the rest of a burst by sync, and relay none of them to its readers. The only error is that of ctx.
func (n *Network) AwaitBurst(ctx context.Context, wanted int) (int, error) {
	var own []*guests.Guest
	n.mu.Lock()
	for _, r := range n.presentGuests() {
		own = append(own, r.guest)
	}
	n.mu.Unlock()
	count := wanted
	if len(n.NodesAndReaders()) > 0 {
		count = 1
	} else if len(own) > 0 {
		count = min(wanted, guests.MaxBurst)
	}
	guests.AwaitRoom(ctx, own, count)
	return count, ctx.Err()
}

// PublishBurst is PublishBlock for the blocks that AwaitBurst has allowed, parents first. The node cannot see how far the
// guests of its peers are, so with peers it returns only after the time that a guest needs for a block.
func (n *Network) PublishBurst(ctx context.Context, blocks []*chain.Block) error {
	for _, b := range blocks {
		if err := n.PublishBlock(ctx, b); err != nil {
			return err
		}
	}
	if len(n.NodesAndReaders()) > 0 {
		time.Sleep(guests.BlockTime)
	}
	return nil
}
