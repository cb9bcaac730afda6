package client

import (
	"context"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// On a chain with validators, a record normally becomes final within moments, and its receipt proves
// that. So the driver asks for the receipt while it submits the record, and the node holds the request
// until it has one. Such items are expected: the driver reads neither events nor the history for them.
// If the request fails or takes long, they become ordinary items, and settle finds out what has happened.

// expectFor is how long an item is expected after the node has taken it.
const expectFor = pollInterval

// Each batch costs several syncs here, and under rules 2 a pair of blocks on every node. So in a stream,
// the next batch gathers for a time that grows with the last one. A lone record does not notice that.
const (
	gatherPerItem = 250 * time.Microsecond
	maxGather     = 25 * time.Millisecond
)

// expectation is the open request for the receipt of the expected item with the lowest nonce.
type expectation struct {
	done    chan struct{}  // closed when receipt is set
	receipt *chain.Receipt // with a certificate, or nil
	cancel  context.CancelFunc
}

func (e *expectation) isDone() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

// mayExpect leaves out an item whose caller needs no receipt, because that takes a block more than finality.
// A client of several nodes needs one, so that it leaves a node whose receipt shows a recovery that its headers hide.
func (d *driver) mayExpect(it *item) bool {
	return hasValidators(d.rules) && (it.job.receipts || it.hook != nil || d.client.list != nil)
}

func (it *item) expected() bool { return it.State == SendPending && !it.accepted.IsZero() }

// onlyExpects reports whether each item of the round is expected, or will be once it is submitted.
func (d *driver) onlyExpects() bool {
	return !slices.ContainsFunc(d.items, func(it *item) bool {
		return it.inFlight() && !it.expected() || it.unsigned() && !d.mayExpect(it)
	})
}

// expect asks for the receipt of a transaction, unless a request is open. The node need not have it yet.
func (d *driver) expect(ctx context.Context, tx *chain.Transaction) {
	if d.expecting != nil {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	e := &expectation{done: make(chan struct{}), cancel: cancel}
	d.expecting = e
	go func() {
		e.receipt = d.client.finalReceipt(ctx, tx.ID())
		close(e.done)
		offer(d.wake, struct{}{})
	}()
}

// cancelRequest withdraws the open request, if there is one.
func (d *driver) cancelRequest() {
	if d.expecting != nil {
		d.expecting.cancel()
		d.expecting = nil
	}
}

// gather waits until the next batch is due or a receipt comes, and reports whether it had to wait.
func (d *driver) gather(ctx context.Context) bool {
	left := time.Until(d.gatherUntil)
	if left <= 0 || len(d.filter((*item).unsigned)) >= d.batchSize {
		return false
	}
	var receipt <-chan struct{}
	if d.expecting != nil {
		receipt = d.expecting.done
	}
	select {
	case <-time.After(left):
	case <-receipt:
	case <-ctx.Done():
	}
	return true
}

// followReceipts settles the items for which a receipt has come, and reports whether one has. Otherwise
// it keeps a request open for as long as all items in flight are expected.
func (d *driver) followReceipts(ctx context.Context) (settled bool) {
	failed := false
	if e := d.expecting; e != nil && e.isDone() {
		d.cancelRequest()
		if d.settleByReceipt(ctx, e.receipt) {
			return true
		}
		failed = true
	}
	inFlight, all, overdue := d.filter((*item).inFlight), true, time.Now().Add(-expectFor)
	for _, it := range inFlight {
		if failed || !it.expected() || !it.accepted.After(overdue) {
			it.accepted, all = time.Time{}, false
		}
	}
	if !all || len(inFlight) == 0 {
		d.cancelRequest()
		return false
	}
	d.expect(ctx, slices.MinFunc(inFlight, func(a, b *item) int { return compareNonces(a.Transaction, b.Transaction) }).Transaction)
	return false
}

// settleByReceipt records the items that are in the block of a final receipt. It reports false if
// there is no receipt, or if the node does not give the block.
func (d *driver) settleByReceipt(ctx context.Context, r *chain.Receipt) bool {
	if r == nil {
		return false
	}
	proved, inFlight := chain.NewTransaction(r.Transaction), d.filter((*item).inFlight)
	final, indexes := &sendhook.Final{Receipt: r}, map[chain.Hash]uint64{proved.ID(): r.TxIndex}
	if r.Header.TxCount > 1 && slices.ContainsFunc(inFlight, func(it *item) bool { return it.Transaction.ID() != proved.ID() }) {
		final.Block = d.fetchBlock(ctx, r.Header.Hash, inFlight)
		if final.Block == nil {
			return false
		}
		indexes = make(map[chain.Hash]uint64, len(inFlight))
		for i, tx := range final.Block.Transactions {
			if tx.From == d.from {
				indexes[tx.ID()] = uint64(i)
			}
		}
	}
	d.settledAt = r.Tip.Timestamp
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, it := range inFlight {
		index, found := indexes[it.Transaction.ID()]
		if !found {
			continue
		}
		d.settled = max(d.settled, it.Transaction.Nonce+1)
		if it.job.ended {
			continue
		}
		it.State, it.Location = SendRecorded, Location{Height: r.Header.Height, Index: index, Block: r.Header.Hash}
		if it.job.receipts && index == r.TxIndex {
			it.Receipt = r
		}
		if it.hook != nil {
			it.hook.Final = final
		}
	}
	return true
}
