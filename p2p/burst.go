package p2p

import (
	"context"
	"time"

	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/guests"
)

// burstPause lies between two published blocks of a burst. Peers validate messages in parallel, which could swap two of
// them, and a reader drops what exceeds its short queue.
const burstPause = 4 * time.Millisecond

func newBurstLimiter() *rate.Limiter {
	return rate.NewLimiter(rate.Every(guests.BlockTime), guests.MaxBurst)
}

// AwaitBurst waits until the caller may add blocks all at once without making a guest miss some, and returns how many, which
// is between 1 and wanted. A node without peers and guests may add them all. The node sees how far its own guests are, but
// not those of its peers, so with peers it keeps to the pace at which a guest reads. The only error is that of ctx.
func (n *Network) AwaitBurst(ctx context.Context, wanted int) (int, error) {
	var own []*guests.Guest
	n.mu.Lock()
	for _, r := range n.presentGuests() {
		own = append(own, r.guest)
	}
	n.mu.Unlock()
	hasPeers := len(n.NodesAndReaders()) > 0
	if len(own) == 0 && !hasPeers {
		return wanted, nil
	}
	count := min(wanted, guests.MaxBurst)
	if hasPeers {
		if err := n.bursts.WaitN(ctx, count); err != nil {
			return 0, err
		}
	}
	guests.AwaitRoom(ctx, own, count)
	return count, ctx.Err()
}

// PublishBurst is PublishBlock for the blocks that AwaitBurst has allowed, parents first.
func (n *Network) PublishBurst(ctx context.Context, blocks []*chain.Block) error {
	hasPeers := len(n.NodesAndReaders()) > 0
	for i, b := range blocks {
		if hasPeers && i > 0 {
			time.Sleep(burstPause)
		}
		if err := n.PublishBlock(ctx, b); err != nil {
			return err
		}
	}
	return nil
}
