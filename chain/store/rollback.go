package store

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
)

const (
	rollbackBytes = 256 << 10 // of blocks in one batch of Rollback
	requeueBytes  = 32 << 20  // of transactions that are stored as waiting ones in one batch
)

// Rollback makes the block at a height the tip and deletes all blocks above it, those
// of side branches too. Their transactions wait again, those of the lowest blocks
// first. It works in batches, each of which leaves a whole chain. It refuses to remove final
// blocks. No ledger may use the store meanwhile. progress, if not nil, gets the number of
// blocks removed.
func (s *Store) Rollback(ctx context.Context, height uint64, progress func(done, total uint64)) error {
	tip, err := s.Tip()
	if err != nil {
		return fmt.Errorf("roll back: %w", err)
	}
	from := tip.Tip.Height
	if height > from {
		return fmt.Errorf("roll back to block %d: the tip is block %d", height, from)
	}
	if last, err := s.Finality().LastDecision(); err == nil && last.Block().Height > height {
		return fmt.Errorf("roll back to block %d: validators made block %d final, and %w: choose that height or a later one",
			height, last.Block().Height, nodeerr.ErrFinalBlock)
	}
	target, err := s.HashAt(height)
	for next := height + 1; err == nil && next <= from; {
		err = s.update(true, func(w *writer) (err error) {
			next, err = w.requeue(next, from)
			return err
		})
	}
	if err == nil {
		err = s.db.writeLastTip(chain.Cursor{Height: height, Hash: target}, true)
	}
	for at := from; err == nil; {
		if at, err = s.rollbackStep(ctx, at, height); err == nil && progress != nil {
			progress(from-at, from-height)
		}
		if at == height {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("roll back to block %d: %w", height, err)
	}
	return nil
}

// requeue stores the transactions of a range of heights as waiting ones, the lowest first. It
// returns the first height that did not fit into the batch.
func (w *writer) requeue(from, to uint64) (uint64, error) {
	for ; from <= to && w.batch.Len() < requeueBytes; from++ {
		b, err := w.disk.blockAt(from)
		if err != nil {
			return from, err
		}
		for _, t := range b.Transactions {
			w.set(hashKey(pendingRow, t.ID()), Pending{Raw: t.Raw(), Seen: time.UnixMilli(int64(b.Timestamp))}.encode())
		}
	}
	return from, nil
}

// rollbackStep commits one batch of Rollback, and returns the height of the new tip.
func (s *Store) rollbackStep(ctx context.Context, tip, target uint64) (uint64, error) {
	batch := Batch{rollback: true}
	for size := 0; tip > target && size < rollbackBytes; tip-- {
		b, err := s.BlockWithUndoData(tip)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return 0, err
		}
		batch.Revert = append(batch.Revert, b)
		size += len(b.Block.Raw())
	}
	return tip, s.Commit(batch)
}

// deleteAbove deletes all blocks above a height, and the reorgs from the
// first on that has one of them.
func (w *writer) deleteAbove(height uint64) error {
	for r, err := range w.disk.rows(numberKey(siblingRow, height+1), after(siblingRow), false) {
		if err != nil {
			return err
		}
		h, err := siblingHash(r.key)
		if err != nil {
			return err
		}
		w.remove(hashKey(headerRow, h))
		w.remove(hashKey(bodyRow, h))
		w.remove(r.key)
	}
	gone := false
	for r, err := range w.disk.rows([]byte{reorgRow}, after(reorgRow), false) {
		if err != nil {
			return err
		}
		reorg, err := decodeReorg(r.key, r.value)
		if err != nil {
			return err
		}
		if gone = gone || max(reorg.Old.Height, reorg.New.Height) > height; gone {
			w.remove(r.key)
		}
	}
	return nil
}
