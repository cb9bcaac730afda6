package follower

import (
	"context"
	"errors"
	"fmt"
	"io"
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

// renewSeries gives new receipts to the rotated logs, starts and ends whose blocks the chain has given
// up. It records them in their old order.
func (w *follower) renewSeries(ctx context.Context) error {
	if w.sender.Node == nil {
		return nil
	}
	search := &lossSearch{sender: w.sender}
	isLost := func(r *chain.Receipt) (bool, error) { return search.isLost(ctx, r) }
	logs, err := lostLogs(w.receiptFile, w.sender.Address(), isLost)
	if err != nil {
		return err
	}
	file, latest := w.series.links, w.series.current().Log
	links, err := lostLinks(file, latest, isLost)
	if err != nil {
		return err
	}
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
		if err := file.add(link.Receipt); err != nil {
			return err
		}
	}
	return w.renewEnded(ctx, logs)
}

// lostLogs returns the key's rotated logs whose last receipt is given up, the oldest first.
func lostLogs(receiptFile string, key chain.Address, isLost func(*chain.Receipt) (bool, error)) (logs []endedLog, _ error) {
	paths, err := receiptfile.Dated(receiptFile)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Backward(paths) {
		held := lastReceiptOf(path)
		if held == nil || held.Transaction.From != key {
			continue
		}
		if lost, err := isLost(held); err != nil {
			return nil, err
		} else if !lost {
			break
		}
		logs = append(logs, endedLog{path, loglink.HashOf(held.Transaction.Data)})
	}
	slices.Reverse(logs)
	return logs, nil
}

// lostLinks returns the starts and ends whose latest receipt is given up, the oldest first. A valid last
// line spares it the rest of the file only if that is the latest start, because an interrupted renewal
// leaves an older link there.
func lostLinks(file linksFile, latest loglink.Start, isLost func(*chain.Receipt) (bool, error)) (links []loglink.Link, _ error) {
	if last := lastReceiptOf(file.path); last != nil && last.Transaction.Data == latest.String() {
		if lost, err := isLost(last); !lost {
			return nil, err
		}
	}
	places := map[string]int{}
	err := file.each(func(l loglink.Link) {
		if at, known := places[l.Receipt.Transaction.Data]; known {
			links[at] = l
			return
		}
		places[l.Receipt.Transaction.Data] = len(links)
		links = append(links, l)
	})
	if err != nil {
		return nil, err
	}
	for i, l := range slices.Backward(links) {
		if lost, err := isLost(l.Receipt); !lost {
			return links[i+1:], err
		}
	}
	return links, nil
}

// lossSearch asks the node about the receipts of a series, from the latest one back to the first that is valid.
type lossSearch struct {
	sender   batchfile.Chain
	hasFound bool // a receipt is lost
}

// isLost reports whether the chain has given up a receipt. A receipt of another chain is not lost.
//
// It fails while the node is not certain, because each later search ends at the receipts that get renewed now, and would
// never reach this one. A split of the network may last long, so the log goes on during one if there is nothing to renew.
func (s *lossSearch) isLost(ctx context.Context, held *chain.Receipt) (bool, error) {
	isGivenUp, errAsking := s.sender.Node.IsGivenUp(ctx, held.Tip.Cursor())
	if !isGivenUp && errAsking == nil || batchfile.IsSplit(errAsking) && !s.hasFound {
		return false, nil
	}
	rules, err := s.sender.Rules(ctx)
	if err != nil || rules.VerifyTransactions([]*chain.Transaction{chain.NewTransaction(held.Transaction)}) != nil {
		return false, err
	}
	s.hasFound = s.hasFound || isGivenUp
	return isGivenUp, errAsking
}

// lastReceiptOf returns the receipt in the last line of a file, or nil if it cannot read one there.
func lastReceiptOf(path string) *chain.Receipt {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	end, _, err := batchfile.WholeLines(f)
	if err != nil || end == 0 {
		return nil
	}
	start, err := batchfile.LastLineEnd(f, max(0, end-1-chain.MaxReceiptBytes), end-1)
	if err != nil {
		return nil
	}
	line, _ := io.ReadAll(io.NewSectionReader(f, start, end-start)) // a part of it is no receipt
	r, _ := record.ParseReceipt(line)
	return r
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
		if err := errors.Join(f.RenewLog(ctx, w.sender), f.Finish()); err != nil {
			return err
		}
		_ = os.Chtimes(log.path, written, written) // it only helps to tell the files of a log apart
		w.warn(fmt.Errorf("the receipt in %s was not valid at the node, as after a reorg or a recovery, so the file has got a new one: replace its copies", log.path))
	}
	return nil
}
