package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// Backup writes a copy of the store to dir, which becomes a data directory with the same
// chain, and verifies it. It returns the state of the copy. The store can be used
// meanwhile. After an error dir has no chain.
func (s *Store) Backup(ctx context.Context, dir string, progress func(done, total uint64)) (tip chain.State, err error) {
	return s.backup(ctx, dir, copyJob{rules: s.rules, progress: progress})
}

// QuickBackup is like Backup, but checks only all checksums and the last final block. The copy is
// Unverified. progress gets bytes.
func (s *Store) QuickBackup(ctx context.Context, dir string, progress func(done, total uint64)) (chain.State, error) {
	return s.backup(ctx, dir, copyJob{rules: s.rules, progress: progress, quick: true})
}

func (s *Store) backup(ctx context.Context, dir string, job copyJob) (tip chain.State, err error) {
	if err := s.startCopying(); err != nil {
		return tip, err
	}
	defer s.copying.Done()
	lock, err := LockDir(dir, s.db.fs)
	if err != nil {
		return tip, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	job.source, job.indexed = s.db.path, true
	s.committing.Lock()
	job.needs = s.tip
	s.committing.Unlock()
	job.write = func(path string) (*pebbledb.Copier, error) {
		if job.link {
			return s.db.linkedCheckpoint(ctx, path, job.copyProgress())
		}
		return s.db.checkpoint(ctx, path, job.copyProgress())
	}
	job.examineSource = func() error { return s.db.Scrub(ctx, 0) }
	return lock.install(ctx, job)
}

// Restore copies the chain of the data directory from, usually a backup, to a locked
// data directory without one, and verifies it. It returns the state of the chain. After
// an error the directory has no chain.
func Restore(ctx context.Context, lock *Lock, from string, rules *chain.Rules, progress func(done, total uint64)) (chain.State, error) {
	return lock.restore(ctx, from, copyJob{rules: rules, progress: progress})
}

// QuickRestore is like Restore, but checks only all checksums and the last final block. The store is
// then Unverified. progress gets bytes.
func QuickRestore(ctx context.Context, lock *Lock, from string, rules *chain.Rules, progress func(done, total uint64)) (chain.State, error) {
	return lock.restore(ctx, from, copyJob{rules: rules, progress: progress, quick: true})
}

func (l *Lock) restore(ctx context.Context, from string, job copyJob) (chain.State, error) {
	job.source = l.fs.PathJoin(from, databaseName)
	mark, _ := readUnverified(l.fs, job.source) // the copying reports a source that cannot be read
	if job.quick && mark != nil && mark.Fault != "" {
		return chain.State{}, fmt.Errorf("%s is a quick copy that has failed its verification: %s; restore another backup", from, mark.Fault)
	}
	job.write = func(path string) (*pebbledb.Copier, error) {
		copier, err := transferDatabase(ctx, l.fs, job.source, path, job.link, job.copyProgress())
		if err != nil {
			return nil, fmt.Errorf("copy %s: %w", from, err)
		}
		return copier, nil
	}
	job.examineSource = func() error {
		db, err := openDatabase(unlockedFS{l.fs}, job.source, Options{ReadOnly: true})
		if err != nil {
			return err
		}
		return cmp.Or(db.Scrub(ctx, 0), db.close())
	}
	return l.install(ctx, job)
}

// unlockedFS lets Pebble read a backup without writing a lock file to it.
type unlockedFS struct{ vfs.FS }

func (unlockedFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }

// copyJob is one backup or restore.
type copyJob struct {
	rules    *chain.Rules
	quick    bool
	link     bool                     // the copy shares its tables with the source
	indexed  bool                     // the source is an open store, so its index of subjects is complete
	needs    chain.Cursor             // the tip of that store before the copying, or zero
	progress func(done, total uint64) // or nil

	source        string                                      // the path of the database
	write         func(path string) (*pebbledb.Copier, error) // copies it, and returns when the copy is on the disk
	examineSource func() error                                // checks its checksums
}

// copyProgress returns what gets the progress of the copying, or nil if the replay reports the progress.
func (j *copyJob) copyProgress() func(done, total uint64) {
	if j.quick {
		return j.progress
	}
	return nil
}

// install puts the database that a job copies in place, once it is checked.
func (l *Lock) install(ctx context.Context, job copyJob) (tip chain.State, err error) {
	err = l.putCopyInPlace(func(temporary string) error {
		copier, err := job.write(temporary)
		if err != nil {
			return err
		}
		db, err := openDatabase(l.fs, temporary, Options{noCompactions: job.quick})
		if err != nil {
			return err
		}
		rules := *job.rules // the copy has its own recoveries
		s := &Store{rules: &rules, db: db}
		if err = copier.Check(ctx, db.DB); err == nil {
			tip, err = job.finish(ctx, s, l.dir)
		}
		return cmp.Or(err, db.close())
	})
	return tip, job.blame(ctx, err)
}

// putCopyInPlace is putInPlace, but also fills an empty directory, which may be a new disk that is mounted there.
func (l *Lock) putCopyInPlace(write func(temporary string) error) error {
	if !datadir.HasEmptyDatabase(l.fs, l.dir) {
		return l.putInPlace(write)
	}
	if vfs.Root(l.fs) == vfs.Default { // Root may have prepared the disk for a service.
		if err := safefile.InheritOwner(l.database()); err != nil {
			return err
		}
	}
	return datadir.Fill(l.fs, l.dir, write)
}

// finish checks the rows of a copy whose checksums are right, and marks it as a copy.
func (j *copyJob) finish(ctx context.Context, s *Store, dir string) (tip chain.State, err error) {
	v := view{s.db, s.rules}
	if err = cmp.Or(v.checkMeta(dir), j.checkNewestBlock(v)); err == nil && j.quick && j.indexed { // or migrate would build that index again
		if tip, err = s.Tip(); err == nil {
			err = s.db.writeIndexed(tip.Tip.Cursor())
		}
	}
	if err == nil {
		err = cmp.Or(migrate(s.db, s.rules), v.loadRecoveries())
	}
	if err == nil && j.quick {
		err = v.verifyLastBlocks(s.db)
	} else if err == nil {
		err = s.replay(ctx, j.progress)
	}
	if err == nil && s.rules.Params.Validators != nil {
		err = s.update(true, func(w *writer) error {
			w.remove(votesKey)
			return w.batch.Set(copiedKey, nil, nil)
		})
	}
	if err == nil {
		tip, err = s.Tip()
	}
	if err == nil && j.quick {
		err = s.db.markUnverified(tip.Tip.Cursor())
	}
	return tip, err
}

// checkNewestBlock returns an error if the copy of an open store lacks blocks. The copy gets the newest
// ones from the write-ahead log, and Pebble takes damage near the end of that for an interrupted write.
func (j *copyJob) checkNewestBlock(copied view) error {
	if j.needs.Height == 0 {
		return nil
	}
	if has, err := copied.has(hashKey(headerRow, j.needs.Hash)); has || err != nil {
		return err
	}
	return fmt.Errorf("the copy lacks block %d, so the write-ahead log in %s is probably damaged: check that disk, restart the node, and repeat the backup", j.needs.Height, j.source)
}

// blame says whether the source or the copy is at fault. The checks read the copy, so their errors name
// its files, although the damage is usually on the other disk.
func (j *copyJob) blame(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, errDamaged):
		return fmt.Errorf("%s has a wrong row: %w (use another copy of the chain)", j.source, err)
	case !errors.Is(err, ErrDamaged) && !pebbledb.IsUnreadable(err):
		return err
	}
	switch damage := j.examineSource(); {
	case errors.Is(damage, ErrDamaged):
		return fmt.Errorf("the source is damaged: %w (check its disk, and use another copy of the chain, or let its node repair it)", damage)
	case damage != nil:
		return cmp.Or(ctx.Err(), err)
	}
	return fmt.Errorf("the checksums in %s are right, but the copy fails: %w (check the disk of the copy)", j.source, err)
}

// copyDatabase copies the files of a database and syncs them. It returns an error if one
// is not a regular file, since a pipe or a device may never end, or if they do not fit
// on the disk. progress gets bytes, and may be nil.
func copyDatabase(ctx context.Context, files vfs.FS, from, to string, progress func(done, total uint64)) (*pebbledb.Copier, error) {
	return transferDatabase(ctx, files, from, to, false, progress)
}

// transferDatabase is copyDatabase, but links the tables if link is set.
func transferDatabase(ctx context.Context, files vfs.FS, from, to string, link bool, progress func(done, total uint64)) (*pebbledb.Copier, error) {
	names, err := files.List(from)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { // the caller checks the copy
		return name == lockName || name == pebbledb.DamageFile || name == unverifiedName
	})
	if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "MANIFEST-") }) {
		return nil, fmt.Errorf("%s has no chain: name a directory that lp2pnode backup has made", from)
	}
	var total, written uint64
	for _, name := range names {
		info, err := files.Stat(files.PathJoin(from, name))
		if err != nil {
			return nil, err
		}
		if !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%s is not a regular file, as all files of a chain are", files.PathJoin(from, name))
		}
		total += uint64(info.Size())
		if !link || !pebbledb.IsTable(name) {
			written += uint64(info.Size())
		}
	}
	if err := datadir.MakeDir(files, to); err != nil {
		return nil, err
	}
	if err := checkSpace(files, to, written); err != nil {
		return nil, err
	}
	copier := newCopier(files, total, progress)
	if link {
		copier = pebbledb.NewLinker(files, progressOf(total, progress))
	}
	for _, name := range names {
		if err = copier.Add(ctx, files.PathJoin(from, name), files.PathJoin(to, name)); err != nil {
			break
		}
	}
	if err := cmp.Or(err, copier.Wait()); err != nil {
		return nil, err
	}
	return copier, datadir.SyncDir(files, to)
}

// newCopier returns a Copier for about so many bytes. progress may be nil.
func newCopier(files vfs.FS, total uint64, progress func(done, total uint64)) *pebbledb.Copier {
	return pebbledb.NewCopier(files, progressOf(total, progress))
}

// progressOf reports the bytes of a Copier as a part of a total. progress may be nil.
func progressOf(total uint64, progress func(done, total uint64)) func(bytes int64) {
	return func(bytes int64) {
		if progress != nil {
			progress(min(uint64(bytes), total), total)
		}
	}
}

// checkSpace returns an error if a copy of this many bytes does not fit into a directory.
func checkSpace(files vfs.FS, to string, total uint64) error {
	if disk, err := files.GetDiskUsage(to); err == nil && total > disk.AvailBytes {
		return fmt.Errorf("the copy takes %d MiB, and %d MiB are free: free some space, or choose another disk", total>>20, disk.AvailBytes>>20)
	}
	return nil
}
