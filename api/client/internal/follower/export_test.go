package follower

import (
	"context"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// LostLinks is lostLinks for the file at a path.
func LostLinks(path string, key chain.Address, latest loglink.Start, isLost func(*chain.Receipt) (bool, error)) ([]loglink.Link, error) {
	return lostLinks(linksFile{path, key}, latest, isLost)
}

// CountLostLogs returns how many rotated logs a renewal finds.
func CountLostLogs(ctx context.Context, s batchfile.Sender, receiptFile string) (int, error) {
	search := &lossSearch{sender: batchfile.NewChain(s)}
	logs, err := lostLogs(receiptFile, s.Address(), func(r *chain.Receipt) (bool, error) { return search.isLost(ctx, r) })
	return len(logs), err
}

// OpenEnded opens and closes a dated receipt file whose last line is the receipt of a batch.
func OpenEnded(ctx context.Context, path string, key chain.Address, batch string) error {
	f, err := endedLog{path, loglink.HashOf(batch)}.open(ctx, key)
	if err != nil {
		return err
	}
	return f.Finish()
}
