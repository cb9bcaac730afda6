package p2p

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// Under chain.PairRules, the two blocks of a pair arrive together, and GossipSub validates them side by side
// (protocol §12.13). The second one waits for the first instead of fetching it, and both are stored with one sync.

const (
	// parentWait is how long a block waits for a parent whose check has not even begun.
	parentWait = 20 * time.Millisecond
	// halfWait is how long one half of a pair waits to be stored together with the other. Both are signed before
	// either is sent, so the time only has to cover a busy machine. It is used up if the producer fails, or if the
	// block stands alone or has an order. A crash meanwhile loses a block for which this node has not voted.
	halfWait = parentWait
)

func (n *Network) hasPairs() bool { return n.ledger.RulesVersion() == chain.PairRules }

// blockChecks knows which blocks from gossip are being checked. It is safe for concurrent use.
type blockChecks struct {
	mu      sync.Mutex
	running map[chain.Hash]int // a block can arrive in both of its forms; guarded by mu
	ended   waits.Signal       // notified when any check ends
}

func (c *blockChecks) begin(hash chain.Hash) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == nil {
		c.running = map[chain.Hash]int{}
	}
	c.running[hash]++
}

func (c *blockChecks) end(hash chain.Hash) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running[hash] > 1 {
		c.running[hash]--
	} else {
		delete(c.running, hash)
	}
	c.ended.Notify()
}

// watch reports whether a block is being checked, and returns a channel that is closed when any check ends.
func (c *blockChecks) watch(hash chain.Hash) (running bool, ended <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running[hash] > 0, c.ended.Next()
}

// checkHeaderAfterParent is Ledger.CheckHeader, but gives a parent that is on its way the time to arrive. Only blocks
// that a validator has signed may wait, so that strangers cannot occupy the topic's concurrent checks.
func (g *gossip) checkHeaderAfterParent(ctx context.Context, h *chain.Header) error {
	l := g.n.ledger
	if !g.n.hasPairs() || l.Final().Validators[h.Miner] == 0 {
		return l.CheckHeader(h)
	}
	for began := time.Now(); ; {
		running, ended := g.checks.watch(h.PrevHash)
		stored := l.Changed() // A parent with an order has to be executed before its child can be checked.
		limit := parentWait
		if running || g.recent.Contains(h.PrevHash) {
			limit = blockTxsTimeout
		}
		err := l.CheckHeader(h)
		left := limit - time.Since(began)
		if !errors.Is(err, chain.ErrUnknownParent) || left <= 0 || ctx.Err() != nil {
			return err
		}
		select {
		case <-ended:
		case <-stored:
		case <-time.After(left):
		case <-ctx.Done():
		}
	}
}

// withOtherHalf returns a block together with the other half of its pair, the first one first, if that is relayed next.
// other is an unrelated block that it has received instead, or the zero value.
func (g *gossip) withOtherHalf(ctx context.Context, b *chain.Block) (blocks []*chain.Block, other checkedBlock) {
	if !g.n.hasPairs() || b.Height%2 == 0 && b.PrevHash == g.n.ledger.Tip().Tip.Hash {
		return []*chain.Block{b}, other
	}
	ctx, cancel := context.WithTimeout(ctx, halfWait)
	defer cancel()
	switch other = g.nextRelayed(ctx); {
	case other.Block == nil:
	case other.PrevHash == b.Hash:
		return []*chain.Block{b, other.Block}, checkedBlock{}
	case other.Hash == b.PrevHash:
		return []*chain.Block{other.Block, b}, checkedBlock{}
	}
	return []*chain.Block{b}, other
}
