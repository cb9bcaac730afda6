package main

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

// earlierReceipt returns the receipt in a file, or nil.
func earlierReceipt(path string) *chain.Receipt {
	raw, err := readInput(path, nil, record.MaxInputBytes)
	if err != nil {
		return nil
	}
	receipt, err := record.ParseReceipt(raw)
	if err != nil {
		return nil
	}
	return receipt
}

// keepReceipt ends a repeated command, if the existing receipt is that of its record. It sends nothing.
func (r *recorder) keepReceipt(ctx context.Context, earlier *chain.Receipt, data string) error {
	tx, exists := chain.NewTransaction(earlier.Transaction), usagef("--receipt: %w", newfile.Check(r.receipt))
	if !r.once || tx.Data != data || tx.To != "" {
		return exists
	}
	if err := r.prepare(ctx, &chain.Transaction{}); err != nil {
		return err
	}
	if tx.From != r.key.Address() {
		return exists
	}
	current, err := r.node.WaitForReceipt(ctx, tx.ID(), nil)
	if err != nil {
		return fmt.Errorf("%w; the node does not confirm it: %w", exists, err)
	}
	if current.Header.Hash != earlier.Header.Hash {
		return exists
	}
	result := r.newSent(client.Sent{State: client.SendRecorded, Transaction: tx, Reused: true})
	result.Receipt = &receiptFile{File: r.receipt, Transaction: tx.ID(), Tip: earlier.Tip.Cursor(), Final: earlier.Finality != nil}
	fmt.Fprintf(r.err, "Your key has sent this file before, and %s is its receipt.\n", printable(r.receipt))
	return show(r.cli, printSent)(result, nil)
}
