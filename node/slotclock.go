package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node/internal/clockpath"
)

// maxSlotLag is how far a producer follows a slower clock.
const maxSlotLag = clockpath.MaxLag

// slotClock decides when this node's slots begin (protocol §12.3). It follows the slowest clock
// on the paths to the validators, which would otherwise keep each block waiting until it is due. It changes
// nothing about the blocks that this node accepts. It implements miner.Ledger and miner.Sealer.
type slotClock struct {
	node *Node
	hold *holdback
	lags atomic.Pointer[clockpath.Lags] // nil until they are measured

	// These are used only by the miner's goroutine.
	signer   *miner.Signer // nil if the node has another Sealer
	follower clockpath.Follower
	lag      time.Duration // behind the node's clock
	refuses  bool          // the follower has given up the slowest clock
	early    bool          // the last template was made before its slot, so it is a draft
}

func (c *slotClock) now() time.Time { return c.node.cfg.Now().Add(-c.lag) }

// follow chooses the clock for the next template.
func (c *slotClock) follow() {
	n, lags := c.node, c.lags.Load()
	if lags == nil {
		return
	}
	_, pooled := n.ledger.Pool().WaitingSince()
	c.lag = c.follower.Lag(clockpath.Moment{
		Now: n.cfg.Now(), Lags: *lags, Tip: time.UnixMilli(int64(n.ledger.Tip().Tip.Timestamp)), RecordsWait: pooled || n.ledger.NeedsBlock(),
	})
	refuses := c.lag < lags.Slowest
	if refuses && !c.refuses {
		n.log.Warn("blocks no longer wait for the slowest clock, because that has kept records waiting", "behind", lags.Slowest,
			"hint", "compare the clocks of the validators; if all are right, one of them feigns a slow clock")
	}
	c.refuses = refuses
}

// Template implements miner.Ledger.
func (c *slotClock) Template(miner chain.Address, note string) (*chain.Block, <-chan struct{}, error) {
	c.follow()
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

// Seal implements miner.Sealer. A draft is never signed, even if its slot has begun by now.
func (c *slotClock) Seal(ctx context.Context, h chain.Header) (chain.Header, error) {
	if !c.early {
		return c.signer.Seal(ctx, h)
	}
	select {
	case <-time.After(time.UnixMilli(int64(h.Timestamp)).Sub(c.signer.Now())):
		return h, miner.ErrRenew
	case <-ctx.Done():
		return h, ctx.Err()
	}
}

// Hashes implements miner.Sealer.
func (*slotClock) Hashes() uint64 { return 0 }

// update reads the clocks on the paths to the validators.
func (c *slotClock) update() {
	if n := c.node; n.miner != nil && n.clockPaths != nil {
		c.lags.Store(new(n.clockPaths.Lags()))
	}
}

// newClockPaths returns nil on a chain without slots.
func newClockPaths(n *Node) *clockpath.Finder {
	if !n.cfg.Params.ByTurns() {
		return nil
	}
	return clockpath.New(n.host, n.net, clockpath.Config{
		Validators: func() chain.Validators { return n.ledger.Final().Validators },
		Configured: func(id peer.ID) bool { return n.connector.Configured(id) },
		MaxAhead:   n.cfg.maxAhead(),
	})
}
