package producer

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node/internal/clockpath"
)

// slotClock decides when this node's slots begin (protocol §12.3). It follows the slowest clock
// on the paths to the validators, which would otherwise keep each block waiting until it is due. It changes
// nothing about the blocks that this node accepts. It implements miner.Sealer.
type slotClock struct {
	cfg  *Config
	lags atomic.Pointer[clockpath.Lags] // nil until they are measured

	// These are used only by the miner's goroutine.
	signer   *miner.Signer // nil if the node has another Sealer
	follower clockpath.Follower
	lag      time.Duration // behind the node's clock
	refuses  bool          // the follower has given up the slowest clock
	early    bool          // the last template was made before its slot, so it is a draft
}

func (c *slotClock) now() time.Time { return c.cfg.Now().Add(-c.lag) }

// follow chooses the clock for the next template.
func (c *slotClock) follow() {
	lags := c.lags.Load()
	if lags == nil {
		return
	}
	_, pooled := c.cfg.Ledger.Pool().WaitingSince()
	c.lag = c.follower.Lag(clockpath.Moment{
		Now: c.cfg.Now(), Lags: *lags, Tip: time.UnixMilli(int64(c.cfg.Ledger.Tip().Tip.Timestamp)), RecordsWait: pooled || c.cfg.Ledger.NeedsBlock(),
	})
	refuses := c.lag < lags.Slowest
	if refuses && !c.refuses {
		c.cfg.Logger.Warn("blocks no longer wait for the slowest clock, because that has kept records waiting", "behind", lags.Slowest,
			"hint", "compare the clocks of the validators; if all are right, one of them feigns a slow clock")
	}
	c.refuses = refuses
}

// template returns the next block by the followed clock.
func (c *slotClock) template(miner chain.Address, note string) (*chain.Block, <-chan struct{}, error) {
	c.follow()
	template, now := c.cfg.Ledger.TemplateAt, c.now()
	if c.signer != nil {
		template = c.cfg.Ledger.DraftAt
	}
	b, stale, err := template(miner, note, now)
	c.early = err == nil && b.Timestamp > uint64(now.UnixMilli())
	return b, stale, err
}

// Seal implements miner.Sealer. A draft is never signed, even if its slot has begun by now.
func (c *slotClock) Seal(ctx context.Context, h chain.Header) (chain.Header, error) {
	if !c.early {
		return c.signer.Seal(ctx, h)
	}
	if !waits.Sleep(ctx, time.UnixMilli(int64(h.Timestamp)).Sub(c.signer.Now())) {
		return h, ctx.Err()
	}
	return h, miner.ErrRenew
}

// Hashes implements miner.Sealer.
func (*slotClock) Hashes() uint64 { return 0 }
