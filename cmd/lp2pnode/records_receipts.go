package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// writeReceipts writes the receipts that the directory of --receipts lacks, so a second run
// continues an interrupted one.
func (l *listing) writeReceipts(ctx context.Context, records []client.RecordEntry) error {
	if err := os.MkdirAll(l.receipts, 0o777); err != nil {
		return err
	}
	ctx = l.keepTrying(ctx)
	for _, r := range records {
		path := filepath.Join(l.receipts, r.ID.String()+".json")
		if _, err := os.Lstat(path); err == nil {
			if !isReceiptOf(path, r.ID) {
				return fmt.Errorf("%s exists, and is not the receipt of that transaction: remove it, or choose another directory", path)
			}
			continue
		}
		receipt, err := l.receiptOf(ctx, r)
		if err == nil {
			err = safefile.Write(path, receipt.Canonical(), 0o666)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func isReceiptOf(path string, id chain.Hash) bool {
	raw, err := readInput(path, nil, record.MaxInputBytes)
	if err != nil {
		return false
	}
	r, err := record.ParseReceipt(raw)
	return err == nil && chain.NewTransaction(r.Transaction).ID() == id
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
