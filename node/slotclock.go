package node

import (
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// maxSlotLag is how far a producer follows a slower clock. Its blocks have that much less time to
// reach the validators (protocol §12.4, "Dates").
const maxSlotLag = 3 * time.Second

// slotClock decides when this node's slots begin (protocol §12.3). It follows the slowest clock
// among the validators, which would otherwise keep each block waiting until it is due. It changes
// nothing about the blocks that this node accepts. It implements miner.Ledger.
type slotClock struct {
	node *Node
	hold *holdback
	lag  atomic.Int64 // nanoseconds behind the node's clock
}

func (c *slotClock) now() time.Time { return c.node.cfg.Now().Add(-time.Duration(c.lag.Load())) }

// Template implements miner.Ledger.
func (c *slotClock) Template(miner chain.Address, note string) (*chain.Block, <-chan struct{}, error) {
	b, stale, err := c.node.ledger.TemplateAt(miner, note, c.now())
	if err == nil && len(b.Transactions) == 0 {
		err = c.hold.emptyBlock() // here, because the mining policy would notice a leap many slots too late
	}
	return b, stale, err
}

// update reads the clocks of the connected validators.
func (c *slotClock) update() {
	if n := c.node; n.miner != nil && n.cfg.Params.ByTurns() {
		c.lag.Store(int64(slotLag(n.net.Peers(), n.net.Clocks(), n.ledger.Final().Validators, n.cfg.maxAhead())))
	}
}

// slotLag returns how far the slowest validator's clock is behind, or 0. It leaves out clocks that
// accept this node's blocks as they are, and clocks that are too wrong to follow.
func slotLag(peers []p2p.Peer, ahead map[peer.ID]time.Duration, validators chain.Validators, maxAhead time.Duration) (lag time.Duration) {
	for _, p := range peers {
		behind, uncertain := -ahead[p.ID], p.Latency/2
		if behind > maxAhead+uncertain && behind <= maxSlotLag && validators[chain.Address(p.ID.String())] > 0 {
			lag = max(lag, behind)
		}
	}
	return lag
}
