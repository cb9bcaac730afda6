package archive

import (
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
)

// A recovery may give up final blocks, so the receipt in a file counts only while the node has its
// blocks. A new receipt is appended, and verifiers use the last one of a batch (protocol §9.2).

// versionRenewal gives new receipts to the versions of a folder whose blocks the chain has given up. The
// older versions matter too, because the proof of an unchanged file comes from the first one that has it.
type versionRenewal struct {
	sender batchfile.Chain
	warn   func(error)
}

// staleVersion is a receipt file whose receipt is not valid at the node.
type staleVersion struct {
	*oldVersion
	renewed *chain.Receipt // nil if the chain has lost the batch
}

// renewVersions renews the versions from the oldest one on, so a repeated call finds those that are
// left. newest has been read to its end.
func renewVersions(ctx context.Context, s batchfile.Chain, rules *chain.Rules, folder string, newest *oldVersion, warn func(error)) error {
	if s.Renew == nil || newest.path == "" {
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
		renewed, err := s.Renew(ctx, v.receipt)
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
	r.warn(fmt.Errorf("the receipt in %s was not valid at the node, as after a reorg or a recovery, so the file has got a new one: replace its copies", v.path))
	return nil
}
