package producer

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	// maxUnwatched is how much of the tip's age may have passed without the node seeing it pass.
	maxUnwatched = time.Hour
	// holdFor is how long a time service or an operator gets to correct a clock.
	holdFor = 10 * time.Minute
)

// holdback delays blocks without transactions while the clock may be far ahead, because a final
// block from the future stops the chain (protocol §12.10). Blocks with transactions always pass.
// Only the miner's goroutine uses it.
type holdback struct {
	cfg    *Config
	tip    chain.Hash
	got    time.Time // when the node got that tip or started, by the monotonic clock
	began  time.Time // when the hold on that tip began, or zero
	warned bool      // since the last tip without unwatched time
}

func newHoldback(cfg *Config) *holdback {
	return &holdback{cfg: cfg, tip: cfg.Ledger.Tip().Tip.Hash, got: time.Now()}
}

// unwatched returns the age of the tip by the wall clock, without the time that this node has had it.
// That is large after a leap of the clock, and after a start that is late or has a wrong clock.
func (h *holdback) unwatched() time.Duration {
	tip := h.cfg.Ledger.Tip().Tip
	if tip.Hash != h.tip {
		h.tip, h.got, h.began = tip.Hash, time.Now(), time.Time{}
	}
	if tip.Height == 0 || h.cfg.Finalizer == nil {
		return 0
	}
	return h.cfg.Now().Sub(time.UnixMilli(int64(tip.Timestamp))) - time.Since(h.got)
}

// heartbeat returns why a resting chain gets no heartbeat now, or nil.
func (h *holdback) heartbeat() error {
	return h.check("the clock is more than an hour past the last block", func() bool { return true })
}

// emptyBlock returns why the node makes no block without transactions at all, or nil. The error
// matches chain.ErrPolicy.
func (h *holdback) emptyBlock() error {
	return h.check("the clock has leapt ahead, and those of the peers have not", func() bool {
		return p2p.MedianOffset(slices.Collect(maps.Values(h.cfg.Peers.Clocks()))) < -maxUnwatched/2
	})
}

// check starts or continues a hold if there is unwatched time, and if the clock is suspect then.
func (h *holdback) check(reason string, suspect func() bool) error {
	unwatched := h.unwatched()
	if unwatched <= maxUnwatched {
		h.began, h.warned = time.Time{}, false
		return nil
	}
	if !suspect() {
		return nil
	}
	if h.began.IsZero() {
		h.began = time.Now()
	}
	if time.Since(h.began) >= holdFor {
		return nil
	}
	if !h.warned {
		h.warned = true
		h.cfg.Peers.RefreshStatuses() // their clocks may have leapt too
		h.cfg.Logger.Warn("empty blocks wait for ten minutes", "reason", reason, "by", unwatched.Round(time.Minute),
			"hint", "compare this clock with a watch; if it is right, you need not do anything")
	}
	return fmt.Errorf("%w: empty blocks wait for ten minutes, because %s", chain.ErrPolicy, reason)
}
