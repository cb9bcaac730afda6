package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// heldReceipts is what a command knows about the directory of --receipts.
type heldReceipts struct {
	checked    map[string]bool // by their paths; a stream keeps none
	recoveries []chain.Hash    // that they depend on
}

// noteReceipt takes note of a file that has a receipt of the node's chain.
func (l *listing) noteReceipt(path string, r *chain.Receipt) {
	if l.held.checked == nil || l.follow {
		l.held.checked = map[string]bool{}
	}
	l.held.checked[path] = true
	for _, hash := range r.Finality.Recoveries() {
		if !slices.Contains(l.held.recoveries, hash) {
			l.held.recoveries = append(l.held.recoveries, hash)
		}
	}
}

// checkHeldReceipts checks the receipts that earlier commands have left in the directory, because a
// recovery or a reorg may have given up their blocks. In an export, they count under any name.
func (l *listing) checkHeldReceipts(ctx context.Context, final bool) error {
	entries, err := os.ReadDir(l.receipts)
	if err != nil {
		return err
	}
	var stale []string
	for _, e := range entries {
		path := filepath.Join(l.receipts, e.Name())
		name, isJSON := strings.CutSuffix(e.Name(), ".json")
		_, err := input.Hash(name)
		isOwn := isJSON && err == nil
		if l.held.checked[path] || !isOwn && !l.gapless {
			continue
		}
		raw, err := audit.ReadReceipt(path)
		if err != nil {
			return err
		} else if raw == nil {
			continue
		}
		r, err := record.ParseReceiptOfAnyVersion(raw)
		isValid := err == nil && (!final || r.Finality != nil)
		if isValid {
			if isValid, err = l.isInChain(ctx, path, r); err != nil {
				return err
			}
		}
		if !isValid {
			stale = append(stale, path)
		}
	}
	if len(stale) > 0 {
		return fmt.Errorf("--receipts: the directory also has %s that the node's chain does not confirm, as after a recovery: choose another directory, or remove %s", count(len(stale), "receipt"), strings.Join(stale[:min(len(stale), 20)], " "))
	}
	return nil
}

// isInChain reports whether the node has the last block of the receipt in a file, and notes it if so.
func (l *listing) isInChain(ctx context.Context, path string, r *chain.Receipt) (bool, error) {
	if r.Tip.Hash != l.checkedTip {
		headers, err := l.node.Headers(ctx, r.Tip.Height, 1)
		if err == nil && len(headers) == 0 {
			if why := whyBehind(ctx, l.node); why != "" {
				return false, notYet(l.node, fmt.Sprintf("block %d of %s", r.Tip.Height, path), why)
			}
		}
		if err != nil {
			return false, err
		}
		if len(headers) == 0 || headers[0].Hash != r.Tip.Hash { // The answers above may be from different nodes.
			if isGivenUp, err := l.node.IsGivenUp(ctx, r.Tip.Cursor()); isGivenUp || err != nil {
				return false, err
			}
		}
	}
	l.checkedTip = r.Tip.Hash
	l.noteReceipt(path, r)
	return true, nil
}

// writeReceipts writes the receipts that the directory of --receipts lacks, so a second run
// continues an interrupted one.
func (l *listing) writeReceipts(ctx context.Context, records []client.RecordEntry) error {
	if err := os.MkdirAll(l.receipts, 0o777); err != nil {
		return err
	}
	ctx = l.keepTrying(ctx)
	for _, r := range records {
		if err := l.writeReceipt(ctx, r, false); err != nil {
			return err
		}
	}
	return nil
}

// writeReceipt writes the receipt of a transaction, or checks the one that is there. If final is
// true, that one needs a certificate.
func (l *listing) writeReceipt(ctx context.Context, r client.RecordEntry, final bool) error {
	path := filepath.Join(l.receipts, r.ID.String()+".json")
	if _, err := os.Lstat(path); err == nil {
		return l.checkKeptReceipt(ctx, path, r.ID, final)
	}
	receipt, err := l.receiptOf(ctx, r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(l.receipts, 0o777); err != nil {
		return err
	}
	l.noteReceipt(path, receipt)
	return accessOfAnswers(l.node).Write(path, receipt.Canonical())
}

// checkKeptReceipt returns an error unless a file is a receipt of a transaction that is valid at the node.
func (l *listing) checkKeptReceipt(ctx context.Context, path string, id chain.Hash, final bool) error {
	const advice = "remove it, or choose another directory"
	var r *chain.Receipt
	raw, err := readInput(path, nil, record.MaxInputBytes)
	if err == nil {
		r, err = record.ParseReceiptOfAnyVersion(raw)
	}
	switch {
	case err != nil || chain.NewTransaction(r.Transaction).ID() != id:
		return fmt.Errorf("%s exists, and is not the receipt of that transaction: %s", path, advice)
	case final && r.Finality == nil:
		return fmt.Errorf("%s exists, but lacks the certificate that proves it final: %s", path, advice)
	}
	if found, err := l.isInChain(ctx, path, r); found || err != nil {
		return err
	}
	return fmt.Errorf("%s exists, but leads to a block %d that is not in the node's chain: %s", path, r.Tip.Height, advice)
}

// receiptOf shows progress only for a record that has to wait.
func (l *listing) receiptOf(ctx context.Context, r client.RecordEntry) (*chain.Receipt, error) {
	w := newWaiter(l.cli, l.node, r.ID)
	if !r.Settled {
		return w.receipt(ctx)
	}
	return l.node.WaitForReceipt(ctx, r.ID, func(s *client.TxStatus) {
		if w.final = s.Included != nil && s.Included.Final; w.checkIsDue() {
			w.warn(ctx)
		}
	})
}
