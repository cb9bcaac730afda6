package node

import (
	"context"
	"errors"
	"io"
	"math"

	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// Export writes the best chain to blocks, one block on each line, and the decisions of the
// validators to finality. The chain can be used meanwhile. After ledger.ErrExportReorg, export again.
// It writes nothing if Incomplete returns an error.
func (d *Directory) Export(ctx context.Context, blocks, finality io.Writer, progress Progress) error {
	if err := d.Incomplete(); err != nil {
		return err
	}
	return d.export(ctx, blocks, finality, progress)
}

func (d *Directory) export(ctx context.Context, blocks, finality io.Writer, progress Progress) error {
	src := d.ledger.ExportSource()
	final, err := ledger.ExportFinality(ctx, src, finality, d.Rules().Genesis().Hash, 0, math.MaxUint64)
	if err != nil {
		return err
	}
	return ledger.ExportBlocks(ctx, src, blocks, 0, max(final.Height, d.ledger.Tip().Tip.Height), progress)
}

// Import verifies and adds what Export wrote; see ledger.Ledger.Import. No node may run on
// the directory. If the import adopts a recovery, it ends bans as Recover does.
func (d *Directory) Import(ctx context.Context, blocks io.Reader, opts ledger.ImportOptions) (ledger.ImportResult, error) {
	recoveries := len(d.Rules().Recoveries)
	result, err := d.ledger.Import(ctx, blocks, opts)
	if len(d.Rules().Recoveries) > recoveries {
		err = errors.Join(err, d.endAutomaticBans())
	}
	return result, err
}
