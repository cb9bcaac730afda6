package archive

import (
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// A recovery may give up final blocks, so the receipt in a file counts only while the node has its
// blocks. A new receipt is appended, and verifiers use the last one of a batch (protocol §9.2).

// renewer is a Sender that can ask its node about a receipt. A *client.Sender and the Sender of package job are.
type renewer interface {
	RenewReceipt(ctx context.Context, held *chain.Receipt) (*chain.Receipt, error)
}

// prove records the batch of an archive unless the chain has it, and leaves the file with a receipt
// that is valid at the node.
func (f *file) prove(ctx context.Context, s Sender) error {
	var r *chain.Receipt
	var err error
	if f.Receipt == nil {
		r, err = s.RecordOnce(ctx, f.waiting[0].String())
	} else {
		r, err = recordAgain(ctx, s, f.Receipt)
	}
	if err != nil || r == f.Receipt {
		return err
	}
	return f.appendReceipt(r)
}

func (f *file) appendReceipt(r *chain.Receipt) error {
	if err := f.addReceipt(r); err != nil {
		return err
	}
	return f.sync()
}

// recordAgain makes sure that the chain has the batch of a receipt, and its name. It returns held itself
// if that is still valid at the node, and otherwise a new receipt.
func recordAgain(ctx context.Context, s Sender, held *chain.Receipt) (*chain.Receipt, error) {
	current, err := s.RecordOnce(ctx, held.Transaction.Data)
	if err != nil || current.Header.Hash != held.Header.Hash {
		return current, err
	}
	node, canAsk := s.(renewer)
	if !canAsk && current.Tip.Hash == held.Tip.Hash {
		return held, nil
	}
	if !canAsk {
		return current, nil
	}
	renewed, err := node.RenewReceipt(ctx, held)
	if err == nil && renewed == nil {
		return current, nil
	}
	return renewed, err
}

// versionRenewal gives new receipts to the versions of a folder whose blocks the chain has given up. The
// older versions matter too, because the proof of an unchanged file comes from the first one that has it.
type versionRenewal struct {
	sender Sender
	warn   func(error)
}

// staleVersion is a receipt file whose receipt is not valid at the node.
type staleVersion struct {
	*oldVersion
	renewed *chain.Receipt // nil if the chain has lost the batch
}

// renewVersions renews the versions from the oldest one on, so a repeated call finds those that are
// left. newest has been read to its end.
func renewVersions(ctx context.Context, s Sender, rules *chain.Rules, folder string, newest *oldVersion, warn func(error)) error {
	node, canAsk := s.(renewer)
	if !canAsk || newest.path == "" {
		return nil
	}
	paths, err := versionFiles(folder)
	if err != nil {
		return err
	}
	r := &versionRenewal{s, warn}
	var stale []staleVersion
	for _, path := range slices.Backward(paths) {
		v := newest
		if path != newest.path {
			if v, err = readVersion(ctx, path); ctx.Err() != nil && err != nil {
				return ctx.Err()
			} else if err != nil {
				r.warn(fmt.Errorf("cannot check whether the chain still has an earlier version: %w", err))
				continue
			}
			defer v.close()
		}
		if v.receipt == nil {
			continue
		}
		renewed, err := node.RenewReceipt(ctx, v.receipt)
		if err != nil {
			return err
		}
		if renewed == v.receipt || v.checkChain(rules) != nil {
			break
		}
		stale = append(stale, staleVersion{v, renewed})
	}
	for _, v := range slices.Backward(stale) {
		if err := r.renew(ctx, v); err != nil {
			return fmt.Errorf("cannot renew the receipt of %s: %w", v.path, err)
		}
	}
	return nil
}

func (r *versionRenewal) renew(ctx context.Context, v staleVersion) (err error) {
	if v.renewed == nil && v.from != r.sender.Address() {
		r.warn(fmt.Errorf("the chain has lost the version %s, which only the key %s can record again: move it out of the folder, so that no proof comes from it", v.path, v.from))
		return nil
	}
	if v.renewed == nil {
		if v.renewed, err = r.sender.RecordOnce(ctx, v.receipt.Transaction.Data); err != nil {
			return err
		}
	}
	if err := v.appendReceipt(ctx, v.renewed); err != nil {
		return err
	}
	r.warn(fmt.Errorf("the receipt in %s was not valid at the node, as after a recovery, so the file has got a new one: replace its copies", v.path))
	return nil
}
