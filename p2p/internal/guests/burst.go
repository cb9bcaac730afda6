package guests

import (
	"context"
	"time"
)

const (
	// MaxBurst is how many blocks may join the chain at once, if no guest is to miss one.
	MaxBurst = maxLag / 2
	// BlockTime is how long a guest that keeps up needs for a small block, with a margin for a busy machine.
	BlockTime = blockPause * 3 / 2
	// roomTimeout is how long AwaitRoom waits, so that slow guests cannot hold up the node.
	roomTimeout = 5 * time.Second
)

// AwaitRoom waits until a number of new blocks, at most MaxBurst, would make none of the guests go on at the tip. It
// returns earlier when roomTimeout has passed or ctx ends.
func AwaitRoom(ctx context.Context, guests []*Guest, blocks int) {
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	for _, g := range guests {
		for excess := g.excess(blocks); excess > 0; excess = g.excess(blocks) {
			select {
			case <-time.After(time.Duration(excess) * blockPause):
			case <-g.closed:
			case <-ctx.Done():
				return
			}
		}
	}
}

// excess returns how many blocks the guest has to get before there is room for new ones. That room ends a quarter below
// maxLag, because other miners may add blocks too. It returns 0 for a guest that will go on at the tip anyway.
func (g *Guest) excess(blocks int) int {
	select {
	case <-g.closed:
		return 0
	default:
	}
	tip := tipOf(g.service.cfg.Ledger)
	g.mu.Lock()
	defer g.mu.Unlock()
	lag := tip.Height - min(g.position.Height, tip.Height)
	if !g.readsBlocks() || lag > maxLag {
		return 0
	}
	return int(lag) + blocks - maxLag*3/4
}
