package follower

import (
	"context"
	"io"
	"os"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
)

// A chain loses its latest blocks, so a search for lost receipts goes backwards, and usually ends at the first valid one.
// But a receipt that could not be renewed would then lie behind later ones for good. So the state notes how far back a
// search has found receipts that the node lacks, and the next search goes at least that far.

// lossSearch is one search for lost receipts.
type lossSearch struct {
	isLost func(*chain.Receipt) (bool, error)
	since  uint64 // seriesState.LackingSince
}

// endsAt reports whether the search may end at a valid receipt.
func (s lossSearch) endsAt(r *chain.Receipt) bool { return s.since == 0 || r.Tip.Timestamp <= s.since }

// findLost returns the rotated logs and the links whose receipts are lost, the oldest first. If the node is behind, or
// the nodes disagree, it sets w.unsure and leaves the remaining receipts to a later search, because the log has to go on.
func (w *follower) findLost(ctx context.Context) ([]endedLog, []loglink.Link, error) {
	var lacking []uint64 // the times of the receipts that the next search has to reach
	state := w.series.current()
	w.unsure = nil
	search := func(ask func(context.Context, batchfile.Chain, *chain.Receipt) (bool, error)) lossSearch {
		return lossSearch{since: state.LackingSince, isLost: func(r *chain.Receipt) (bool, error) {
			if w.unsure != nil { // Each question may have to wait for a node that is away.
				return false, nil
			}
			isLost, err := ask(ctx, w.sender, r)
			if batchfile.IsBehind(err) || batchfile.IsSplit(err) {
				w.unsure, err = err, nil
			}
			if isLost || w.unsure != nil {
				lacking = append(lacking, r.Tip.Timestamp)
			}
			return isLost, err
		}}
	}
	logs, err := search(isLogLostHere).lostLogs(w.receiptFile, w.sender.Address())
	if err != nil {
		return nil, nil, err
	}
	links, err := search(isLostHere).lostLinks(w.series.links, state.Log)
	if err != nil {
		return nil, nil, err
	}
	if w.unsure != nil && state.LackingSince > 0 {
		lacking = append(lacking, state.LackingSince)
	}
	var since uint64
	if len(lacking) > 0 {
		since = slices.Min(lacking)
	}
	if since != state.LackingSince {
		err = w.series.update(func(state *seriesState) { state.LackingSince = since })
	}
	return logs, links, err
}

// lostLogs returns the key's rotated logs whose last receipt is lost, the oldest first.
func (s lossSearch) lostLogs(receiptFile string, key chain.Address) (logs []endedLog, _ error) {
	paths, err := receiptfile.Dated(receiptFile)
	if err != nil {
		return nil, err
	}
	for _, path := range slices.Backward(paths) {
		held := lastReceiptOf(path)
		if held == nil || held.Transaction.From != key {
			continue
		}
		if lost, err := s.isLost(held); err != nil {
			return nil, err
		} else if lost {
			logs = append(logs, endedLog{path, loglink.HashOf(held.Transaction.Data)})
		} else if s.endsAt(held) {
			break
		}
	}
	slices.Reverse(logs)
	return logs, nil
}

// lostLinks returns the starts and ends whose latest receipt is lost, the oldest first. A valid last
// line spares it the rest of the file only if that is the latest start, because an interrupted renewal
// leaves an older link there.
func (s lossSearch) lostLinks(file linksFile, latest loglink.Start) (lost []loglink.Link, _ error) {
	if last := lastReceiptOf(file.path); last != nil && s.endsAt(last) && last.Transaction.Data == latest.String() {
		if isLost, err := s.isLost(last); !isLost {
			return nil, err
		}
	}
	var links []loglink.Link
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
	for _, l := range slices.Backward(links) {
		if isLost, err := s.isLost(l.Receipt); err != nil {
			return nil, err
		} else if isLost {
			lost = append(lost, l)
		} else if s.endsAt(l.Receipt) {
			break
		}
	}
	slices.Reverse(lost)
	return lost, nil
}

// isLostHere reports whether the chain has given up a receipt. One of another chain is not lost. It is enough that the node
// has an unsettled block in its place, because a renewal records nothing twice, and a chain without other writers would
// never settle that block.
func isLostHere(ctx context.Context, s batchfile.Chain, held *chain.Receipt) (bool, error) {
	isGivenUp, errAsking := s.Node.IsGivenUp(ctx, held.Tip.Cursor())
	if !isGivenUp && errAsking == nil {
		return false, nil
	}
	rules, err := s.Rules(ctx)
	if err != nil || rules.VerifyTransactions([]*chain.Transaction{chain.NewTransaction(held.Transaction)}) != nil {
		return false, err
	}
	if batchfile.IsBehind(errAsking) {
		if headers, _ := s.Node.Headers(ctx, held.Tip.Height, 1); len(headers) == 1 { // Otherwise the first answer stands.
			return headers[0].Hash != held.Tip.Hash, nil
		}
	}
	return isGivenUp, errAsking
}

// isLogLostHere is isLostHere for the last receipt of a log. Its renewal waits until the node can say whether it has the batch,
// so a node that cannot say so now gives an error, and delays no rotation.
func isLogLostHere(ctx context.Context, s batchfile.Chain, held *chain.Receipt) (bool, error) {
	if isLost, err := isLostHere(ctx, s, held); !isLost {
		return false, err
	}
	_, err := s.Node.IsLost(ctx, chain.NewTransaction(held.Transaction).ID())
	return err == nil, err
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
