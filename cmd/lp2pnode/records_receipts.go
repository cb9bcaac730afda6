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
	return safefile.Write(path, receipt.Canonical(), 0o666)
}

// checkKeptReceipt returns an error unless a file is a receipt of a transaction that is valid at the node.
func (l *listing) checkKeptReceipt(ctx context.Context, path string, id chain.Hash, final bool) error {
	const advice = "remove it, or choose another directory"
	var r *chain.Receipt
	raw, err := readInput(path, nil, record.MaxInputBytes)
	if err == nil {
		r, err = record.ParseReceipt(raw)
	}
	switch {
	case err != nil || chain.NewTransaction(r.Transaction).ID() != id:
		return fmt.Errorf("%s exists, and is not the receipt of that transaction: %s", path, advice)
	case final && r.Finality == nil:
		return fmt.Errorf("%s exists, but lacks the certificate that proves it final: %s", path, advice)
	case r.Tip.Hash == l.checkedTip:
		return nil
	}
	headers, err := l.node.Headers(ctx, r.Tip.Height, 1)
	if err != nil {
		return err
	}
	if len(headers) == 0 || headers[0].Hash != r.Tip.Hash {
		return fmt.Errorf("%s exists, but leads to a block %d that is not in the node's chain: %s", path, r.Tip.Height, advice)
	}
	l.checkedTip = r.Tip.Hash
	return nil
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
