package batchfile

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/lp2pnode/lp2pnode/api/client/internal/logchain"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// RenewLog leaves the file of a log with a last receipt that is valid at the node. After a recovery, it
// records the batches again that the chain has lost. No batch may be on its way.
func (f *File) RenewLog(ctx context.Context, s Chain) error {
	held := f.Snapshot().Receipt
	if held == nil || s.Renew == nil {
		return nil
	}
	renewed, err := s.Renew(ctx, held)
	if IsSplit(err) { // The log goes on, and restoreEarlier asks again.
		return nil
	}
	if err != nil || renewed == held {
		return err
	}
	if err := f.recordLost(ctx, s, held.Transaction.Data); err != nil {
		return err
	}
	if renewed == nil {
		if renewed, err = s.RecordOnce(ctx, held.Transaction.Data); err != nil {
			return err
		}
	}
	if err := f.write(func() error { f.Receipt = renewed; return f.to.AddReceipt(renewed) }); err != nil {
		return err
	}
	return f.sync()
}

// recordLost records the batches up to last that the chain lacks. If the chain has the next one already,
// it goes backwards, because verifiers doubt a batch that comes long before the one that it follows.
func (f *File) recordLost(ctx context.Context, s Chain, last string) error {
	lost, err := f.lostBatches(ctx, s, last)
	if err != nil || len(lost) == 0 {
		return err
	}
	return recordAgain(ctx, s, lost, last)
}

// recordAgain is recordLost for the batches that are known to be lost, the oldest first.
func recordAgain(ctx context.Context, s Chain, lost []record.Batch, last string) error {
	if s.Node != nil {
		next, err := logchain.Next(ctx, s.Node, s.Address(), loglink.HashOf(last))
		if err != nil {
			return err
		}
		if next.Batch.Lines > 0 {
			slices.Reverse(lost)
		}
	}
	for batches := range slices.Chunk(lost, maxInFlight) {
		if err := recordAll(ctx, s, batches); err != nil {
			return err
		}
	}
	return nil
}

// lostBatches returns the batches up to last that the chain lacks, the oldest first. Batches overtake
// each other, so the search goes on until it has found as many in a row as may be without a receipt.
// It also goes on through batches that an interrupted call has recorded backwards.
func (f *File) lostBatches(ctx context.Context, s Chain, last string) (lost []record.Batch, _ error) {
	batches, err := BatchesUpTo(f.Reader(ctx), f.Path, last)
	if err != nil || s.Node == nil {
		return batches, err
	}
	var later uint64 // the height of the batch with which the row begins
	for i, found := len(batches)-1, 0; i >= 0 && found <= maxUnproved; i-- {
		height, err := logchain.Height(ctx, s.Node, s.Address(), batches[i])
		if err != nil {
			return nil, err
		}
		switch {
		case height == 0:
			lost, found, later = append(lost, batches[i]), 0, 0
		case height > later:
			found, later = 1, height
		default:
			found++
		}
	}
	slices.Reverse(lost)
	return lost, nil
}

// BatchesUpTo returns the batches of a log up to one. The receipt file at path must have been checked, but somebody may have
// written to it since, so each batch has to name the one before.
func BatchesUpTo(file io.Reader, path, last string) (batches []record.Batch, _ error) {
	for lines := json.NewDecoder(input.NewReader(file)); ; {
		var line struct {
			After, Lines   uint64
			Previous, Root chain.Hash
		}
		if err := lines.Decode(&line); err != nil {
			return nil, fmt.Errorf("cannot read the batches of %s: %w", path, err)
		}
		if line.Lines == 0 {
			continue
		}
		b := record.Batch{After: line.After, Lines: line.Lines, Previous: line.Previous, Root: line.Root}
		if len(batches) > 0 && b.Previous != loglink.HashOf(batches[len(batches)-1].String()) {
			return nil, fmt.Errorf("the batches of %s do not follow each other, so it was changed while it was open: restore it from a copy", path)
		}
		if batches = append(batches, b); b.String() == last {
			return batches, nil
		}
	}
}

// recordAll records batches at the same time, and returns the first error.
func recordAll(ctx context.Context, s Chain, batches []record.Batch) error {
	errs := make([]error, len(batches))
	var running sync.WaitGroup
	for i, b := range batches {
		running.Go(func() { _, errs[i] = s.RecordOnce(ctx, b.String()) })
	}
	running.Wait()
	return cmp.Or(errs...)
}
