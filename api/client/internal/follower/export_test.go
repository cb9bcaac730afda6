package follower

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// LostLinks is lostLinks for the file at a path.
func LostLinks(path string, key chain.Address, latest loglink.Start, isLost func(*chain.Receipt) (bool, error)) ([]loglink.Link, error) {
	return lossSearch{isLost: isLost}.lostLinks(linksFile{path, key}, latest)
}

// RenewSeries renews a series as a follower does at its start, and returns the warnings. It waits for the node only if waits is set.
func RenewSeries(ctx context.Context, s batchfile.Sender, receiptFile string, waits bool, present *chain.Receipt) (warnings []error, err error) {
	w := &follower{sender: batchfile.NewChain(s), receiptFile: receiptFile}
	if w.series, err = openSeries(ctx, w.sender, receiptFile, nil, w.warn); err != nil {
		return nil, err
	}
	if waits {
		err = w.renewSeries(ctx, present)
	} else if err = w.renewLost(ctx); err == nil {
		err = w.finishRenewal(ctx)
	}
	return w.warnings, err
}

// OpenEnded opens and closes a dated receipt file whose last line is the receipt of a batch.
func OpenEnded(ctx context.Context, path string, key chain.Address, batch string) error {
	f, err := endedLog{path, loglink.HashOf(batch)}.open(ctx, key)
	if err != nil {
		return err
	}
	return f.Finish()
}
