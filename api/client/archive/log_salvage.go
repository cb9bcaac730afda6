package archive

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Salvage is Extract for a line of a log whose receipt file is damaged, which Extract reports with a
// *record.DamageError. It fails with record.ErrNotIntact if the damage is in the batch of that line.
func Salvage(ctx context.Context, receiptFile string, line uint64) ([]byte, error) {
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(receiptFile) })
	if err != nil {
		return nil, err
	}
	defer f.Close()
	content := io.NewSectionReader(f, 0, math.MaxInt64)
	proof, err := record.SalvageLine(struct {
		io.Reader
		io.Seeker
	}{walk.UntilDone(ctx, content), content}, line)
	if err != nil {
		return nil, fmt.Errorf("no proof of line %d from %s: %w", line, receiptFile, err)
	}
	return proof, nil
}
