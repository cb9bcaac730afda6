package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// maxSlotLag is how far a producer follows a slower clock. Its blocks have that much less time to
// reach the validators (protocol §12.4, "Dates").
const maxSlotLag = 3 * time.Second

// slotClock decides when this node's slots begin (protocol §12.3). It follows the slowest clock
// among the validators, which would otherwise keep each block waiting until it is due. It changes
// nothing about the blocks that this node accepts. It implements miner.Ledger and miner.Sealer.
type slotClock struct {
	node *Node
	hold *holdback
	lag  atomic.Int64 // nanoseconds behind the node's clock

	// These are used only by the miner's goroutine.
	signer *miner.Signer // nil if the node has another Sealer
	early  bool          // the last template was made before its slot, so it is a draft
}

func (c *slotClock) now() time.Time { return c.node.cfg.Now().Add(-time.Duration(c.lag.Load())) }

// Template implements miner.Ledger.
func (c *slotClock) Template(miner chain.Address, note string) (*chain.Block, <-chan struct{}, error) {
	template, now := c.node.ledger.TemplateAt, c.now()
	if c.signer != nil {
		template = c.node.ledger.DraftAt
	}
	b, stale, err := template(miner, note, now)
	c.early = err == nil && b.Timestamp > uint64(now.UnixMilli())
	if err == nil && len(b.Transactions) == 0 {
		err = c.hold.emptyBlock() // here, because the mining policy would notice a leap many slots too late
	}
	return b, stale, err
}

// Seal implements miner.Sealer. A draft never becomes a block, even if its slot has begun by now.
func (c *slotClock) Seal(ctx context.Context, h chain.Header) (chain.Header, error) {
	sealed, err := c.signer.Seal(ctx, h)
	if err == nil && c.early {
		return h, miner.ErrRenew
	}
	return sealed, err
}

// Hashes implements miner.Sealer.
func (*slotClock) Hashes() uint64 { return 0 }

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
