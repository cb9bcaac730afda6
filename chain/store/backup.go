package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Backup writes a copy of the store to dir, which becomes a data directory with the same
// chain, and verifies it. It returns the state of the copy. The store can be used
// meanwhile. After an error dir has no chain.
func (s *Store) Backup(ctx context.Context, dir string, progress func(done, total uint64)) (tip chain.State, err error) {
	if err := s.startCopying(); err != nil {
		return tip, err
	}
	defer s.copying.Done()
	lock, err := LockDir(dir, s.db.fs)
	if err != nil {
		return tip, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	return lock.install(ctx, s.rules, progress, s.db.checkpoint)
}

// Restore copies the chain of the data directory from, usually a backup, to a locked
// data directory without one, and verifies it. It returns the state of the chain. After
// an error the directory has no chain.
func Restore(ctx context.Context, lock *Lock, from string, rules *chain.Rules, progress func(done, total uint64)) (chain.State, error) {
	return lock.install(ctx, rules, progress, func(path string) error {
		if err := copyDatabase(ctx, lock.fs, lock.fs.PathJoin(from, databaseName), path); err != nil {
			return fmt.Errorf("copy %s: %w", from, err)
		}
		return nil
	})
}

// install puts the database that write copies in place, once it is verified.
func (l *Lock) install(ctx context.Context, rules *chain.Rules, progress func(done, total uint64), write func(path string) error) (tip chain.State, err error) {
	err = l.putInPlace(func(temporary string) error {
		if err := write(temporary); err != nil {
			return err
		}
		db, err := openDatabase(l.fs, temporary, Options{})
		if err != nil {
			return err
		}
		rules := *rules // the copy has its own recoveries
		v, s := view{db, &rules}, &Store{rules: &rules, db: db}
		err = cmp.Or(v.checkMeta(l.dir), v.loadRecoveries())
		if err == nil {
			err = s.Verify(ctx, progress)
		}
		if err == nil && rules.Params.Validators != nil {
			err = s.update(true, func(w *writer) error {
				w.remove(votesKey)
				return w.batch.Set(copiedKey, nil, nil)
			})
		}
		if err == nil {
			tip, err = s.Tip()
		}
		return cmp.Or(err, db.close())
	})
	return tip, err
}

// copyDatabase copies the files of a database and syncs them. It returns an error if one
// is not a regular file, since a pipe or a device may never end, or if they do not fit
// on the disk.
func copyDatabase(ctx context.Context, files vfs.FS, from, to string) error {
	names, err := files.List(from)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == lockName })
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "MANIFEST-") }) {
		return fmt.Errorf("%s has no chain: name a directory that lp2pnode backup has made", from)
	}
	sizes, total := make([]int64, len(names)), int64(0)
	for i, name := range names {
		info, err := files.Stat(files.PathJoin(from, name))
		if err != nil {
			return err
		}
		if !info.Mode().IsRegular() {
			return fmt.Errorf("%s is not a regular file, as all files of a chain are", files.PathJoin(from, name))
		}
		sizes[i] = info.Size()
		total += sizes[i]
	}
	if err := makeDir(files, to); err != nil {
		return err
	}
	if disk, err := files.GetDiskUsage(to); err == nil && uint64(total) > disk.AvailBytes {
		return fmt.Errorf("the copy takes %d MiB, and %d MiB are free: free some space, or choose another disk", total>>20, disk.AvailBytes>>20)
	}
	for i, name := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := vfs.LimitedCopy(files, files.PathJoin(from, name), files.PathJoin(to, name), sizes[i]); err != nil {
			return err
		}
	}
	return syncDir(files, to)
}

const (
	rollbackBytes = 256 << 10 // of blocks in one batch of Rollback
	maxRequeued   = 32 << 20  // bytes of transactions that wait again after Rollback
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
		return fmt.Errorf("roll back to block %d: validators made block %d final, and no node removes it: start with an empty data directory instead", height, last.Block().Height)
	}
	target, err := s.HashAt(height)
	if err == nil {
		err = s.update(true, func(w *writer) error { return w.requeue(height+1, from) })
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

// requeue stores the transactions of a range of heights as waiting ones, the lowest first.
func (w *writer) requeue(from, to uint64) error {
	for ; from <= to && w.batch.Len() < maxRequeued; from++ {
		b, err := w.disk.blockAt(from)
		if err != nil {
			return err
		}
		for _, t := range b.Transactions {
			w.set(hashKey(pendingRow, t.ID()), Pending{Raw: t.Raw(), Seen: time.UnixMilli(int64(b.Timestamp))}.encode())
		}
	}
	return nil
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
