package ledger

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// An export is two streams of canonical JSON lines. One has only blocks, because its readers
// reject any other line. The other has a finalityHeader and then decisions, ascending.

// finalityHeader is the first line of the finality of an export.
type finalityHeader struct {
	Finality uint64     `json:"finality"` // the version of the format
	Genesis  chain.Hash `json:"genesis"`
}

const (
	finalityVersion = 1
	exportPage      = 100 // blocks or decisions
)

// ErrExportReorg means that the exported blocks are not all on the best chain any more.
var ErrExportReorg = errors.New("the best chain changed during the export: export again")

// ExportSource is a chain to export: that of a ledger, or of a node behind its HTTP API.
type ExportSource interface {
	// Blocks returns at most limit blocks of the best chain from a height on, and none above the tip.
	Blocks(ctx context.Context, from uint64, limit int) ([]*chain.Block, error)
	// Decisions returns the kept decisions from a seq on. It returns fewer than limit only at the end.
	Decisions(ctx context.Context, from uint64, limit int) ([]chain.Handover, error)
}

// ExportFinality writes the decisions that the blocks of a range of heights need: the changes of the validators
// before them, the decisions about them, and the first decision about a later block. That one tells an import that
// the range is not the end of the chain. It returns the block of the last decision.
//
// To export the whole chain, pass 0 and math.MaxUint64. Then call ExportBlocks, and export at least up to that block.
func ExportFinality(ctx context.Context, src ExportSource, out io.Writer, genesis chain.Hash, from, to uint64) (final chain.Cursor, err error) {
	if err := writeLine(out, finalityHeader{finalityVersion, genesis}); err != nil {
		return final, err
	}
	for seq := uint64(1); ; {
		decisions, err := src.Decisions(ctx, seq, exportPage)
		if err != nil {
			return final, err
		}
		for _, d := range decisions {
			seq = d.After().Seq + 1
			if d.Block().Height < from && d.After().Validators == nil {
				continue
			}
			final = d.Block()
			if err := writeLine(out, d); err != nil || final.Height > to {
				return final, err
			}
		}
		if len(decisions) < exportPage {
			return final, nil
		}
	}
}

func writeLine(out io.Writer, v any) error {
	raw, err := canonical.Marshal(v)
	if err == nil {
		_, err = out.Write(append(raw, '\n'))
	}
	return err
}

// ExportBlocks writes the blocks of a range of heights, one on each line. progress may be nil.
// It returns ErrExportReorg if they do not form one chain.
func ExportBlocks(ctx context.Context, src ExportSource, out io.Writer, from, to uint64, progress func(done, total uint64)) error {
	var before chain.Hash
	for height := from; height <= to; {
		blocks, err := src.Blocks(ctx, height, int(min(exportPage-1, to-height)+1))
		if err != nil {
			return err
		}
		if len(blocks) == 0 {
			return fmt.Errorf("block %d: %w", height, ErrExportReorg)
		}
		for _, b := range blocks {
			if height > from && b.PrevHash != before {
				return fmt.Errorf("block %d: %w", height, ErrExportReorg)
			}
			if _, err := fmt.Fprintf(out, "%s\n", b.Raw()); err != nil {
				return fmt.Errorf("write block %d: %w", height, err)
			}
			before = b.Hash
			height++
		}
		if progress != nil {
			progress(height-from, to-from+1)
		}
	}
	return nil
}

// ExportSource returns the chain of this ledger for an export.
func (r *Reader) ExportSource() ExportSource { return storeSource{r.store} }

type storeSource struct{ store *store.Store }

func (s storeSource) Blocks(ctx context.Context, from uint64, limit int) (blocks []*chain.Block, err error) {
	hashes, err := s.store.Hashes(from, limit)
	if err != nil {
		return nil, err
	}
	for i, size := 0, 0; i < len(hashes) && size < windowBytes; i++ {
		b, err := s.store.Block(hashes[i])
		if err != nil {
			return nil, err
		}
		blocks, size = append(blocks, b), size+len(b.Raw())
	}
	return blocks, ctx.Err()
}

func (s storeSource) Decisions(_ context.Context, from uint64, limit int) ([]chain.Handover, error) {
	return s.store.Finality().Decisions(from, limit)
}
