package follower

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
)

// endedLog is the dated receipt file of a log that has been rotated.
type endedLog struct {
	path string
	last chain.Hash // of its last batch
}

// open fails unless the file ends with the batch whose signature lostLogs has checked. A reader skips the receipt of an earlier
// batch in the last line, so the batches after that one might never have been signed.
func (log endedLog) open(ctx context.Context, key chain.Address) (*batchfile.File, error) {
	f, err := batchfile.Open(ctx, log.path, record.Log, key, nil)
	if err != nil {
		return nil, err
	}
	if r := f.Snapshot().Receipt; r == nil || loglink.HashOf(r.Transaction.Data) != log.last {
		return nil, errors.Join(errors.New("its last line is not the receipt of its last batch"), f.Finish())
	}
	return f, nil
}

// renewSeries gives new receipts to the rotated logs, starts and ends whose blocks the chain has given up.
// present is the receipt of the present log if RenewLog is about to wait for it, and otherwise nil.
func (w *follower) renewSeries(ctx context.Context, present *chain.Receipt) error {
	if w.sender.Node == nil {
		return nil
	}
	if err := w.awaitNode(ctx, present); err != nil {
		return err
	}
	return w.renewLost(ctx)
}

// awaitNode waits for a node that is behind and lacks the latest receipt of the series, because verifiers need the logs in their
// order. It fails if the node stays behind, so that the caller tries again. But a new log may go on at a node that only lags.
func (w *follower) awaitNode(ctx context.Context, present *chain.Receipt) error {
	held := present
	if held == nil {
		dated, err := receiptfile.Dated(w.receiptFile)
		if err != nil {
			return err
		}
		latest := w.series.links.path
		if len(dated) > 0 {
			latest = dated[len(dated)-1]
		}
		held = lastReceiptOf(latest)
	}
	if held == nil || held.Transaction.From != w.sender.Address() || w.sender.Renew == nil {
		return nil
	}
	isLost, err := isLostHere(ctx, w.sender, held)
	if isLost || batchfile.IsBehind(err) {
		_, err = w.sender.Renew(ctx, held)
	}
	if batchfile.IsSplit(err) || batchfile.IsBehind(err) && !isLost && present == nil {
		return nil
	}
	return err
}

// renewLost renews what the node is known to have lost. If it cannot tell, the log goes on, and a later call tries again.
func (w *follower) renewLost(ctx context.Context) error {
	logs, links, err := w.findLost(ctx)
	if err == nil {
		err = w.renewInOrder(ctx, logs, links)
	}
	if batchfile.IsBehind(err) {
		w.warnOfLack(err)
		return nil
	}
	return err
}

// finishRenewal repeats a renewal whose search could not finish. Call it when the present log is ready, because that has
// waited for a node which was only catching up.
func (w *follower) finishRenewal(ctx context.Context) error {
	if w.unsure == nil {
		return nil
	}
	err := w.renewLost(ctx)
	if w.unsure != nil {
		w.warnOfLack(w.unsure)
	}
	return err
}

// warnOfLack tells the user once why some receipts have to wait for a later renewal.
func (w *follower) warnOfLack(why error) {
	w.lackWarning.Do(func() {
		w.warn(fmt.Errorf("the node lacks earlier receipts of the series of %s, so each start and rotation checks whether they are lost: %w", w.receiptFile, why))
	})
}

// renewInOrder records logs and links in their old order.
func (w *follower) renewInOrder(ctx context.Context, logs []endedLog, links []loglink.Link) (err error) {
	for i, link := range links {
		before := 1 + slices.IndexFunc(logs, func(log endedLog) bool {
			return link.End != nil && link.End.Last == log.last || link.Start != nil && link.Start.Previous == log.last
		})
		if err := w.renewEnded(ctx, logs[:before]); err != nil {
			return err
		}
		logs = logs[before:]
		if links[i].Receipt, err = w.sender.RecordOnce(ctx, link.Receipt.Transaction.Data); err != nil {
			return err
		}
	}
	for _, link := range links {
		if err := w.series.links.add(link.Receipt); err != nil {
			return err
		}
	}
	return w.renewEnded(ctx, logs)
}

// renewEnded renews rotated logs. It passes over a file that is damaged or cannot be written, because
// that must not stop the present log.
func (w *follower) renewEnded(ctx context.Context, logs []endedLog) error {
	for _, log := range logs {
		written := modTime(log.path)
		f, err := log.open(ctx, w.sender.Address())
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			w.warn(fmt.Errorf("the receipt in %s is not valid at the node, as after a reorg or a recovery, and cannot be renewed: %w", log.path, err))
			continue
		}
		held := f.Snapshot().Receipt
		if err := errors.Join(f.RenewLog(ctx, w.sender), f.Finish()); err != nil {
			return err
		}
		if f.Snapshot().Receipt == held { // The node has got its block meanwhile, or the nodes disagree about it.
			continue
		}
		_ = os.Chtimes(log.path, written, written) // it only helps to tell the files of a log apart
		w.warn(fmt.Errorf("the receipt in %s was not valid at the node, as after a reorg or a recovery, so the file has got a new one: replace its copies", log.path))
	}
	return nil
}
