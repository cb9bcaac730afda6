package ledger

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/sigbatch"
)

// A window of blocks is decoded on all processors while the one before it is
// added in one synced batch.
const (
	windowBlocks = 512
	windowBytes  = 4 << 20
)

// layoutFactor is by how much indentation and escapes may enlarge a line of an export.
const layoutFactor = 4

// Imported counts what Import has done.
type Imported struct {
	Added uint64 // blocks that were not here
	Known uint64 // blocks that were
}

// ImportOptions are the options of Import. Each may be nil.
type ImportOptions struct {
	Finality   io.Reader      // what ExportFinality wrote
	Recoveries []chain.Hash   // that the operator trusts, besides those that were adopted before
	Progress   func(Imported) // called after each batch
}

// ImportResult is what Import has done.
type ImportResult struct {
	Imported
	MissingFinal chain.Cursor // the first final block that was not among the blocks, or zero
}

// Import adds blocks from r, each as JSON that begins on a line of its own, parents first. It checks every rule.
// It skips stored blocks quickly, so that an import that was interrupted continues where it stopped. The error
// names the line, and the blocks before it stay. While writes are paused, Import waits.
//
// With the finality of an export, it verifies each decision, and applies it when its block is stored.
// It stops at a recovery that is not trusted, with ErrUntrustedRecovery.
// Nobody else may use the ledger while it adopts a recovery.
//
// If the validators have ended the ledger and no recovery follows, it stops at the last block without an error.
//
// If a chain with validators had no decision before, the store becomes a copy (store.Finality.IsCopy).
func (l *Ledger) Import(ctx context.Context, r io.Reader, opts ImportOptions) (sum ImportResult, err error) {
	d := importer{ledger: l, seals: sigbatch.NewSeals(l.rules, 1)}
	if d.decisions, err = newDecisionReader(l, opts); err != nil {
		return sum, err
	}
	windows := make(chan *window)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(windows)
		return d.read(ctx, r, windows)
	})
	g.Go(func() error {
		for w := range windows {
			sum.Known += w.known
			added, err := d.addWindow(ctx, w)
			if sum.Added += added; err != nil {
				return err
			}
			if opts.Progress != nil {
				opts.Progress(sum.Imported)
			}
		}
		return nil
	})
	if err = g.Wait(); d.decisions.next != nil {
		sum.MissingFinal = d.decisions.next.Block()
	}
	if errors.Is(err, errImportEnded) {
		return sum, nil
	}
	return sum, err
}

// window is a number of decoded lines.
type window struct {
	blocks []*chain.Block // that are not stored yet
	lines  []uint64       // of the blocks
	known  uint64         // blocks that are stored
	err    error          // ends the import after the blocks
}

// importer decodes the lines of an import and adds their blocks.
type importer struct {
	ledger    *Ledger
	seals     *sigbatch.Seals
	decisions *decisionReader
}

// read sends windows until the end, or up to a line that is no valid block.
func (d importer) read(ctx context.Context, r io.Reader, to chan<- *window) error {
	lines := input.NewScanner(r, layoutFactor*int(d.ledger.rules.Params.MaxBlockBytes))
	for more := true; more; {
		var read []blockLine
		size := 0
		for len(read) < windowBlocks && size < windowBytes {
			if more = lines.Scan(); !more {
				break
			}
			read = append(read, blockLine{number: lines.Line(), raw: bytes.Clone(lines.Bytes())})
			size += len(lines.Bytes())
		}
		w, number := d.decodeWindow(read), lines.Line()
		switch err := lines.Err(); {
		case w.err != nil:
			more = false
		case errors.Is(err, input.ErrTooLarge):
			w.err = fmt.Errorf("line %d: %w", number, chain.Invalid(chain.RuleSize, fmt.Sprintf("a block of at most %d bytes", d.ledger.rules.Params.MaxBlockBytes), "more"))
		case err != nil:
			w.err = fmt.Errorf("line %d: %w", number, err)
		}
		select {
		case to <- w:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// addWindow adds a window's blocks, and the decisions on them. While writes are paused, it waits.
func (d importer) addWindow(ctx context.Context, w *window) (added uint64, err error) {
	total := len(w.blocks)
	for ctx.Err() == nil {
		changed := d.ledger.Changed()
		err := d.addRest(w)
		if added = uint64(total - len(w.blocks)); !errors.Is(err, chain.ErrWritesPaused) {
			return added, cmp.Or(err, w.err)
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	return added, ctx.Err()
}

// addRest adds blocks, and removes them from the window.
func (d importer) addRest(w *window) error {
	for {
		if err := d.decisions.applyDue(); err != nil || len(w.blocks) == 0 {
			return err
		}
		if err := d.decisions.passEnd(); err != nil {
			return err
		}
		if err := d.markCopy(); err != nil {
			return err
		}
		n, err := d.ledger.AddBlocks(chain.Source{Origin: chain.FromImport}, d.decisions.nextBatch(w.blocks)...)
		w.blocks, w.lines = w.blocks[n:], w.lines[n:]
		if err == nil {
			continue
		}
		if len(w.lines) == 0 { // The blocks are valid, but a decision on them is not.
			return err
		}
		// The blocks before the refused one stay, so they get their decisions.
		if err := d.decisions.applyDue(); err != nil {
			return err
		}
		if errors.Is(err, chain.ErrUnknownParent) {
			return fmt.Errorf("line %d: %w: %s", w.lines[0], err, describeGap(w.blocks[0].Height, d.ledger.Tip().Tip.Height))
		}
		return fmt.Errorf("line %d: %w", w.lines[0], err)
	}
}

// describeGap says what an import lacks before a block whose parent is unknown.
func describeGap(height, tip uint64) string {
	found := fmt.Sprintf("this is block %d, and the tip is block %d", height, tip)
	switch {
	case height > tip+2:
		return fmt.Sprintf("%s, so first import blocks %d to %d", found, tip+1, height-1)
	case height == tip+2:
		return fmt.Sprintf("%s, so first import block %d", found, tip+1)
	}
	return found + " of another branch or chain, so import an export of this chain that begins at a lower height"
}

// markCopy marks a store that gets its history from a file, before the first block is on disk. A
// store with decisions only catches up, as it would with a peer.
func (d importer) markCopy() error {
	if len(d.ledger.rules.Params.Validators) == 0 || d.ledger.Final().Seq > 0 {
		return nil
	}
	if err := d.ledger.WritesPaused(); err != nil {
		return err
	}
	return d.ledger.store.Finality().MarkCopy()
}
