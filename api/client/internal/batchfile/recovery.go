package batchfile

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// A log may be recorded for months, so a recovery can give up its blocks while the call runs.

// idleCheck is how often a log without new lines asks whether the chain still has its last receipt.
const idleCheck = 5 * time.Second

// lossWatch is what a batcher knows about blocks that the chain has given up.
type lossWatch struct {
	checked time.Time             // when the last receipt arrived, or the node was last asked about it
	doubt   atomic.Pointer[error] // why the nodes could not tell, until the user is warned

	turn     chan struct{}  // holds one while lost batches are recorded
	restored *chain.Receipt // a receipt that is given up, and whose batches are back; guarded by turn
}

// IsSplit reports whether an error means that the nodes of a list do not agree for now.
func IsSplit(err error) bool {
	return client.MayPass(err) && client.CodeOf(err) == client.CodeDisagreement
}

// IsBehind reports whether an error means that the node cannot tell yet what its chain has.
func IsBehind(err error) bool {
	return client.MayPass(err) && client.CodeOf(err) == client.CodeBehind
}

// restoreEarlier records the batches again whose receipts the chain has given up. Call it before the
// file gets a later receipt, which would hide the loss. While the nodes cannot tell, as during a split of
// the network, the log goes on, and later calls ask again.
func (b *Batcher) restoreEarlier(ctx context.Context) error {
	b.loss.turn <- struct{}{}
	defer func() { <-b.loss.turn }()
	held := b.File.Snapshot().Receipt
	if held == nil || b.sender.Node == nil {
		return nil
	}
	if err := b.File.resolveDoubts(ctx, b.sender); err != nil || held == b.loss.restored {
		return err
	}
	isGivenUp, err := b.sender.Node.IsGivenUp(ctx, held.Tip.Cursor())
	if isGivenUp {
		return b.restore(ctx, held)
	}
	if !IsSplit(err) && !IsBehind(err) {
		return err
	}
	isNew, errNoting := b.File.addDoubt(ctx, b.sender, held)
	if isNew && errNoting == nil {
		b.loss.doubt.Store(&err)
	}
	return errNoting
}

// warnOfDoubt tells the user that the log has gone on without some of its batches.
func (b *Batcher) warnOfDoubt() {
	if why := b.loss.doubt.Swap(nil); why != nil {
		b.Warn(fmt.Errorf("the node lacks earlier batches of %s, and they are recorded again if they turn out to be lost, so continue the log later: %w", b.File.Path, *why))
	}
}

func (b *Batcher) restore(ctx context.Context, held *chain.Receipt) error {
	if err := b.RenewSeries(ctx); err != nil {
		return err
	}
	if err := b.File.recordLost(ctx, b.sender, held.Transaction.Data); err != nil {
		return err
	}
	b.loss.restored = held
	return nil
}

func (b *Batcher) hasEndedDoubt(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, firstAnswer)
	defer cancel()
	return b.File.hasEndedDoubt(ctx, b.sender)
}

// checkWhileIdle has the last receipt renewed if the chain has given it up. It asks the node from time
// to time, and once more after the end of the input.
func (b *Batcher) checkWhileIdle(ctx context.Context) {
	isDue := time.Since(b.loss.checked) >= idleCheck || b.loss.checked.Before(b.endedAt)
	if !isDue || len(b.flights) > 0 || b.Prepare != nil {
		return
	}
	renew := func(ctx context.Context) error { return b.File.RenewLog(ctx, b.sender) }
	switch isLost, refusal := b.hasLostReceipt(ctx); {
	case isLost:
		b.Warn(fmt.Errorf("the last receipt in %s is not valid at the node, as after a reorg or a recovery, so the file gets a new one: replace its copies", b.File.Path))
		b.Prepare = renew
	case refusal != nil: // The renewal reports that, and keeps the call from succeeding with a receipt that may be lost.
		b.Prepare = renew
	case b.hasEndedDoubt(ctx):
		b.Prepare = b.restoreEarlier
	}
	b.loss.checked = time.Now()
}

// warnOfLoss is for a call that has to end before it can renew its receipt.
func (b *Batcher) warnOfLoss(ctx context.Context) {
	switch isLost, refusal := b.hasLostReceipt(context.WithoutCancel(ctx)); {
	case isLost:
		b.Warn(fmt.Errorf("the last receipt in %s is not valid at the node, as after a reorg or a recovery: continue the log to get a new one", b.File.Path))
	case refusal != nil:
		b.Warn(fmt.Errorf("the last receipt in %s may be lost, so continue the log later: %w", b.File.Path, refusal))
	}
}

// hasLostReceipt is false while the node is away or not certain, because a log that has all its receipts needs no node.
// It also returns the refusal of a node with an unnamed recovery, because that recovery may have given up the receipt.
func (b *Batcher) hasLostReceipt(ctx context.Context) (isLost bool, refusal error) {
	held := b.File.Snapshot().Receipt
	if held == nil || b.sender.Node == nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, firstAnswer)
	defer cancel()
	isLost, err := b.sender.Node.IsGivenUp(ctx, held.Tip.Cursor())
	if client.CodeOf(err) == client.CodeRecovery && !client.MayPass(err) {
		return false, err
	}
	return isLost, nil
}
