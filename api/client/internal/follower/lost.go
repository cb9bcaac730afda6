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
// But a receipt that could not be renewed would then lie behind later ones for good. So after a search that has found
// something, each further one goes through the whole series, until one finds nothing.

// lossSearch is one search for lost receipts.
type lossSearch struct {
	isLost  func(*chain.Receipt) (bool, error)
	isWhole bool // it goes on after a valid receipt
}

// findLost returns the rotated logs and the links whose receipts the node lacks, the oldest first. While the nodes
// disagree, it leaves those receipts to a later search, because the log has to go on during a split of the network.
func (w *follower) findLost(ctx context.Context) ([]endedLog, []loglink.Link, error) {
	var split error
	state := w.series.current()
	search := lossSearch{isWhole: state.Lacking, isLost: func(r *chain.Receipt) (bool, error) {
		if split != nil { // Each question may have to wait for a node that is away.
			return false, nil
		}
		lacks, err := isLackedHere(ctx, w.sender, r)
		if batchfile.IsSplit(err) {
			split, err = err, nil
		}
		return lacks, err
	}}
	logs, err := search.lostLogs(w.receiptFile, w.sender.Address())
	if err != nil {
		return nil, nil, err
	}
	links, err := search.lostLinks(w.series.links, state.Log)
	if err != nil {
		return nil, nil, err
	}
	if split != nil {
		w.warnOfLack(split)
	}
	if isLacking := split != nil || len(logs)+len(links) > 0; isLacking != state.Lacking {
		err = w.series.update(func(state *seriesState) { state.Lacking = isLacking })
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
		} else if !s.isWhole {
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
	if last := lastReceiptOf(file.path); !s.isWhole && last != nil && last.Transaction.Data == latest.String() {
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
		} else if !s.isWhole {
			break
		}
	}
	slices.Reverse(lost)
	return lost, nil
}

// isLackedHere reports whether the node lacks the block of a receipt of its own chain. That includes a block about which it
// is not certain yet, because a renewal records nothing twice, and a chain without other writers would never settle it.
func isLackedHere(ctx context.Context, s batchfile.Chain, held *chain.Receipt) (bool, error) {
	isGivenUp, errAsking := s.Node.IsGivenUp(ctx, held.Tip.Cursor())
	if !isGivenUp && errAsking == nil {
		return false, nil
	}
	rules, err := s.Rules(ctx)
	if err != nil || rules.VerifyTransactions([]*chain.Transaction{chain.NewTransaction(held.Transaction)}) != nil {
		return false, err
	}
	if batchfile.IsBehind(errAsking) {
		return true, nil
	}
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
