package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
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
	return lock.install(ctx, s.rules, progress, func(path string) error { return s.db.checkpoint(ctx, path) })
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
		if err = v.checkMeta(l.dir); err == nil {
			err = cmp.Or(migrate(db, &rules), v.loadRecoveries())
		}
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
	names = slices.DeleteFunc(names, func(name string) bool { return name == lockName || name == pebbledb.DamageFile }) // the caller checks the copy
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
	if err := datadir.MakeDir(files, to); err != nil {
		return err
	}
	if err := checkSpace(files, to, uint64(total)); err != nil {
		return err
	}
	for i, name := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := vfs.LimitedCopy(files, files.PathJoin(from, name), files.PathJoin(to, name), sizes[i]); err != nil {
			return err
		}
	}
	return datadir.SyncDir(files, to)
}

// checkSpace returns an error if a copy of this many bytes does not fit into a directory.
func checkSpace(files vfs.FS, to string, total uint64) error {
	if disk, err := files.GetDiskUsage(to); err == nil && total > disk.AvailBytes {
		return fmt.Errorf("the copy takes %d MiB, and %d MiB are free: free some space, or choose another disk", total>>20, disk.AvailBytes>>20)
	}
	return nil
}
