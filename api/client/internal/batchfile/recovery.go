package batchfile

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// A log may be recorded for months, so a recovery can give up its blocks while the call runs.

// idleCheck is how often a log without new lines asks whether the chain still has its last receipt.
const idleCheck = 5 * time.Second

// lossWatch is what a batcher knows about blocks that the chain has given up.
type lossWatch struct {
	checked time.Time // when the last receipt arrived, or the node was last asked about it

	mu       sync.Mutex     // is held while lost batches are recorded
	restored *chain.Receipt // a receipt that is given up, and whose batches are back; guarded by mu
}

// IsGivenUp reports whether the chain has lost the block to which a receipt leads. It is false for a
// nil receipt, and if the node cannot be asked or knows that it is behind.
func IsGivenUp(ctx context.Context, s Chain, held *chain.Receipt) (bool, error) {
	if held == nil || s.Node == nil {
		return false, nil
	}
	headers, err := s.Node.Headers(ctx, held.Tip.Height, 1)
	if err != nil || len(headers) > 0 {
		return err == nil && headers[0].Hash != held.Tip.Hash, err
	}
	page, err := s.Node.FindRecords(ctx, client.RecordQuery{Limit: 1})
	if errors.Is(err, client.ErrNoLookup) {
		return false, nil
	}
	return err == nil && page.Lag() == "", err
}

// restoreEarlier records the batches again whose receipts the chain has given up. Call it before the
// file gets a later receipt, which would hide the loss.
func (b *Batcher) restoreEarlier(ctx context.Context) error {
	b.loss.mu.Lock()
	defer b.loss.mu.Unlock()
	held := b.File.Snapshot().Receipt
	if held == b.loss.restored {
		return nil
	}
	if lost, err := IsGivenUp(ctx, b.sender, held); !lost {
		return err
	}
	if err := b.RenewSeries(ctx); err != nil {
		return err
	}
	if err := b.File.recordLost(ctx, b.sender, held.Transaction.Data); err != nil {
		return err
	}
	b.loss.restored = held
	return nil
}

// checkWhileIdle has the last receipt renewed if the chain has given it up. It asks the node from time
// to time, and once more after the end of the input.
func (b *Batcher) checkWhileIdle(ctx context.Context) {
	isDue := time.Since(b.loss.checked) >= idleCheck || b.loss.checked.Before(b.endedAt)
	if !isDue || len(b.flights) > 0 || b.Prepare != nil {
		return
	}
	if b.hasLostReceipt(ctx) {
		b.Warn(fmt.Errorf("the last receipt in %s is not valid at the node, as after a reorg or a recovery, so the file gets a new one: replace its copies", b.File.Path))
		b.Prepare = func(ctx context.Context) error { return b.File.RenewLog(ctx, b.sender) }
	}
	b.loss.checked = time.Now()
}

// warnOfLoss is for a call that has to end before it can renew its receipt.
func (b *Batcher) warnOfLoss(ctx context.Context) {
	if b.hasLostReceipt(context.WithoutCancel(ctx)) {
		b.Warn(fmt.Errorf("the last receipt in %s is not valid at the node, as after a reorg or a recovery: continue the log to get a new one", b.File.Path))
	}
}

// hasLostReceipt is false while the node is away, because a log that has all its receipts needs no node.
func (b *Batcher) hasLostReceipt(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, firstAnswer)
	defer cancel()
	lost, _ := IsGivenUp(ctx, b.sender, b.File.Snapshot().Receipt)
	return lost
}
