package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Trim copies the receipt file of a log without the last lines that have no receipt, and returns the
// number of the others. The copy proves those if no further receipt will come, as for a revoked key.
func Trim(ctx context.Context, to io.Writer, receiptFile string) (lines uint64, err error) {
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(receiptFile) })
	if err != nil {
		return 0, err
	}
	defer f.Close()
	last, err := batchfile.LastProved(batchfile.FromStart(ctx, f))
	var r *record.BatchReader
	if err == nil {
		r, err = record.NewBatchReader(batchfile.FromStart(ctx, f))
	}
	if err == nil {
		err = r.Trim(to, last)
	}
	switch {
	case errors.Is(err, ErrNoItem):
		return 0, fmt.Errorf("%s %w", receiptFile, err)
	case errors.As(err, new(*record.DamageError)):
		return 0, fmt.Errorf("%s is damaged, or not the receipt file of a log: %w", receiptFile, err)
	}
	return last.After + last.Lines, err
}
