package batchfile

import (
	"context"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Prove records the batch of an archive unless the chain has it, and leaves the file with a receipt
// that is valid at the node.
func (f *File) Prove(ctx context.Context, s Chain) error {
	var r *chain.Receipt
	var err error
	if f.Receipt == nil {
		r, err = s.RecordOnce(ctx, f.waiting[0].String())
	} else {
		r, err = RecordAgain(ctx, s, f.Receipt)
	}
	if err != nil || r == f.Receipt {
		return err
	}
	return f.AppendReceipt(r)
}

// AppendReceipt adds the receipt of the oldest waiting batch, and syncs the file.
func (f *File) AppendReceipt(r *chain.Receipt) error {
	if err := f.addReceipt(r); err != nil {
		return err
	}
	return f.sync()
}

// RecordAgain makes sure that the chain has the batch of a receipt, and its name. It returns held itself
// if that is still valid at the node, and otherwise a new receipt.
func RecordAgain(ctx context.Context, s Chain, held *chain.Receipt) (*chain.Receipt, error) {
	current, err := s.RecordOnce(ctx, held.Transaction.Data)
	if err != nil || current.Header.Hash != held.Header.Hash {
		return current, err
	}
	if s.Renew == nil && current.Tip.Hash == held.Tip.Hash {
		return held, nil
	}
	if s.Renew == nil {
		return current, nil
	}
	renewed, err := s.Renew(ctx, held)
	if err == nil && renewed == nil {
		return current, nil
	}
	return renewed, err
}
