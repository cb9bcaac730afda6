package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// LinkedBackup is like QuickBackup, but makes hard links of the tables instead of copying them, so dir must be on the
// mount of the store. It still reads each table once. The result shares all later damage with the store, so it protects
// nothing until another program has copied it.
func (s *Store) LinkedBackup(ctx context.Context, dir string, progress func(done, total uint64)) (chain.State, error) {
	tip, err := s.backup(ctx, dir, copyJob{rules: s.rules, progress: progress, quick: true, link: true})
	if errors.Is(err, pebbledb.ErrNoLink) {
		err = fmt.Errorf("%w (name a directory on the same mount as %s, or make a quick backup instead)", err, s.db.path)
	}
	return tip, err
}

// linkedCheckpoint is checkpoint with links to the tables.
func (d *database) linkedCheckpoint(ctx context.Context, path string, progress func(done, total uint64)) (*pebbledb.Copier, error) {
	linker := pebbledb.NewLinker(d.fs, progressOf(d.Metrics().Table.Local.LiveSize, progress))
	return linker, d.CopyWith(ctx, path, linker)
}

// MoveRestore is like QuickRestore, but takes the chain out of from, which must be on the same mount, and so needs no
// space. It refuses a source that is in use, or whose tables belong to another user than the data directory. After an
// error or a crash, at least one of the two directories has the whole chain.
func MoveRestore(ctx context.Context, lock *Lock, from string, rules *chain.Rules, progress func(done, total uint64)) (tip chain.State, err error) {
	source, err := LockDir(from, lock.fs)
	if err != nil {
		return tip, err
	}
	defer func() { err = errors.Join(err, source.Close()) }()
	if err := lock.checkOwnerOf(source); err != nil {
		return tip, err
	}
	tip, err = lock.restore(ctx, from, copyJob{rules: rules, progress: progress, quick: true, link: true})
	if errors.Is(err, pebbledb.ErrNoLink) {
		return tip, fmt.Errorf("%w (put the backup on the same mount as %s, or make a quick restore instead)", err, lock.dir)
	}
	if err != nil {
		return tip, err
	}
	// The new chain is on the disk under its name, and the source is still whole. Renaming the source before it is
	// removed ensures that no crash leaves a part of it that looks like a backup.
	if err := source.removeDatabase(); err != nil {
		return tip, fmt.Errorf("the chain is restored, but you have to remove %s yourself: %w", from, err)
	}
	return tip, nil
}

// checkOwnerOf returns an error if the node of this directory might not be able to read the tables of another. A link
// keeps the owner of its file, and changing that would also change it for a store that shares the file.
func (l *Lock) checkOwnerOf(source *Lock) error {
	dir, err := l.fs.Stat(l.dir)
	if err != nil {
		return err
	}
	names, _ := l.fs.List(source.database()) // The restore reports a source that cannot be read.
	for _, name := range names {
		table, err := l.fs.Stat(l.fs.PathJoin(source.database(), name))
		if err == nil && pebbledb.IsTable(name) && !safefile.SameOwner(dir, table) {
			return &nodeerr.OwnerError{Backup: source.dir, Dir: l.dir}
		}
	}
	return nil
}

// removeDatabase renames the database, syncs that, and only then removes its files. A crash leaves either the
// whole database under its name, or remains under a temporary one, which nothing takes for a chain.
func (l *Lock) removeDatabase() error {
	temporary, err := temporaryPath(l.fs, l.database())
	if err == nil {
		err = l.fs.Rename(l.database(), temporary)
	}
	if err == nil {
		err = datadir.SyncDir(l.fs, l.dir)
	}
	if err != nil {
		return err
	}
	return l.fs.RemoveAll(temporary)
}
