package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node/inuse"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

// pebbleFormat is the format of Pebble's files that all releases write. Pebble raises a database
// to this format when it opens it, and older releases cannot read a higher one.
const pebbleFormat = pebble.FormatValueSeparation

// database is an open Pebble database. After a failed write all its methods return
// ErrFailed.
type database struct {
	*pebble.DB
	burst    burst
	fs       vfs.FS
	path     string
	readOnly bool
	faults   *faultHandler

	temporary bool     // close removes it
	copies    sync.Map // for the path of each running checkpoint, the Err of its context
}

// openDatabase opens the database at path, or makes it.
func openDatabase(fs vfs.FS, path string, opts Options) (*database, error) {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	d := &database{fs: fs, path: path, readOnly: opts.ReadOnly, faults: &faultHandler{log: opts.Logger, failed: make(chan struct{})}}
	opened := make(chan *pebble.DB, 1)
	err := d.faults.run(func() error {
		db, err := pebble.Open(path, d.options(opts.CacheBytes))
		opened <- db
		return err
	})
	if errors.Is(err, pebble.ErrDBDoesNotExist) {
		return nil, fmt.Errorf("%s has no database that can be opened: restore a backup, or move it away to start again", path)
	}
	if err != nil {
		return nil, fmt.Errorf("open database %s: %w", path, err)
	}
	d.DB = <-opened
	return d, nil
}

func (d *database) options(cacheBytes int64) *pebble.Options {
	o := &pebble.Options{
		CacheSize:          cacheBytes,
		DisableTableStats:  true, // they would read every table at each start
		EventListener:      d.faults.events(),
		FS:                 &databaseFS{FS: d.fs, path: d.path, faults: d.faults, copies: &d.copies},
		FormatMajorVersion: pebbleFormat,
		Logger:             d.faults,
		MaxOpenFiles:       256,
		MemTableSize:       uint64(min(max(cacheBytes/8, 4<<20), 8<<20)), // a part of the cache; a block of 1,000 transfers takes 1.4 MB
		ReadOnly:           d.readOnly,

		// While a node catches up, compactions fall behind. Commits that wait for them (at 12
		// tables) make more and smaller ones: a transfer costs 40 % more.
		L0StopWritesThreshold: 32,
		// Keys are hashes, so each compaction rewrites the whole next level. This merges eight
		// tables at a time instead of two.
		L0CompactionThreshold: 16,
	}
	// The default scheduler looks ten times a second whether more compactions may run, which is most
	// of what an idle node does. Here the limit is always one, and each compaction starts the next.
	o.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()
	zstd := *sstable.ZstdCompression
	zstd.DataBlocks.Level = 1 // higher levels search in vain for repetitions in hashes
	for i := range o.Levels {
		// Half of a block is hex digits, which only entropy coding makes smaller,
		// and the rest is what all blocks share.
		o.Levels[i].BlockSize = 16 << 10
		// The first level is soon compressed again, merged with others: it has to be
		// quick.
		o.Levels[i].Compression = func() *sstable.CompressionProfile {
			if i == 0 || d.burst.hurries(i == len(o.Levels)-1, time.Now()) {
				return sstable.FastestCompression
			}
			return &zstd
		}
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	return o
}

// commit writes a batch, and syncs it if sync is set. Pebble then reuses the batch's memory.
func (d *database) commit(batch *pebble.Batch, sync bool) error {
	if err := d.faults.check(); err != nil {
		return err
	}
	if d.readOnly {
		return ErrReadOnly
	}
	options := pebble.NoSync
	if sync {
		options = pebble.Sync
	}
	if err := d.faults.run(func() error { return errors.Join(batch.Commit(options), batch.Close()) }); err != nil {
		d.faults.fail(err) // Pebble does not say what became of the batch
	}
	return d.faults.check()
}

// checkpoint makes Pebble write a copy of the database to path. If ctx ends, it stops before the
// next file.
func (d *database) checkpoint(ctx context.Context, path string) error {
	d.copies.Store(path, ctx.Err)
	defer d.copies.Delete(path)
	return d.faults.run(func() error {
		m := d.Metrics()
		if err := checkSpace(d.fs, d.fs.PathDir(path), m.Table.Local.LiveSize+m.WAL.Size); err != nil {
			return err
		}
		if d.readOnly {
			return d.Checkpoint(path)
		}
		return d.Checkpoint(path, pebble.WithFlushedWAL()) // with the transactions that were not synced
	})
}

// close flushes what is in memory, so that the next start is quick, and closes the
// database. After a failed write it only returns that error: Pebble may wait for ever.
func (d *database) close() error {
	if err := d.faults.check(); err != nil {
		return err
	}
	err := d.faults.run(func() error {
		var err error
		if !d.readOnly {
			err = d.Flush()
		}
		return errors.Join(err, d.Close())
	})
	if err == nil && d.temporary {
		err = d.fs.RemoveAll(d.path)
	}
	if err != nil {
		return fmt.Errorf("close database: %w", err)
	}
	return nil
}

// faultHandler makes one error of all the ways in which Pebble reports that it
// cannot write: it calls Logger.Fatalf, which must not return, it panics with
// its locks released, which recover cannot handle, or it tries again for ever.
// After the first failure the goroutines concerned stop, and run returns the
// error to everybody who waits for Pebble.
type faultHandler struct {
	log    *slog.Logger
	once   sync.Once
	failed chan struct{} // closed by the first failure
	err    error         // matches ErrFailed; written before failed is closed
}

// fail records the first failure.
func (h *faultHandler) fail(cause error) {
	h.once.Do(func() {
		h.err = fmt.Errorf("%w: %w", ErrFailed, cause)
		close(h.failed)
	})
}

// check returns nil until a write has failed.
func (h *faultHandler) check() error {
	select {
	case <-h.failed:
		return h.err
	default:
		return nil
	}
}

// run calls f, which may write. After a failed write it returns, even if f never does.
func (h *faultHandler) run(f func() error) error {
	done := make(chan error, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil { // as if it cannot sync the directory of a checkpoint
				err, ok := p.(error)
				if !ok {
					err = fmt.Errorf("%v", p)
				}
				done <- fmt.Errorf("pebble: %w", err)
			}
		}()
		done <- f()
	}()
	select {
	case err := <-done:
		if failed := h.check(); failed != nil {
			return failed
		}
		return err
	case <-h.failed:
		return h.err
	}
}

// Infof implements pebble.Logger.
func (h *faultHandler) Infof(format string, args ...any) {
	if h.log.Enabled(context.Background(), slog.LevelDebug) {
		h.log.Debug("pebble", "text", strings.TrimSpace(fmt.Sprintf(format, args...)))
	}
}

// Errorf implements pebble.Logger.
func (h *faultHandler) Errorf(format string, args ...any) {
	h.log.Warn("pebble", "text", strings.TrimSpace(fmt.Sprintf(format, args...)))
}

// Fatalf implements pebble.Logger. It ends the goroutine.
func (h *faultHandler) Fatalf(format string, args ...any) {
	for _, arg := range args {
		if err, ok := arg.(error); ok {
			h.fail(fmt.Errorf("pebble: %w", err))
		}
	}
	h.fail(fmt.Errorf("pebble: "+format, args...)) // unless it had an error
	runtime.Goexit()
}

func (h *faultHandler) events() *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: func(err error) {
			if !pebble.IsCorruptionError(err) { // DataCorruption reports those
				h.fail(err)
				runtime.Goexit() // or Pebble tries again at once, for ever
			}
		},
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			h.log.Error("store damaged", "file", info.Path, "error", info.Details,
				"hint", "check the disk; stop the node and restore a backup, or move the chain directory away to fetch the chain again")
		},
		WALCreated: func(info pebble.WALCreateInfo) {
			if info.Err != nil {
				h.stop(info.Err)
			}
		},
	}
}

// stop records a failure and never returns.
func (h *faultHandler) stop(cause error) {
	h.fail(cause)
	select {}
}

// databaseFS is the file system that Pebble uses. Pebble panics if it cannot
// write a log or sync a directory, so databaseFS reports these failures to the
// faultHandler and does not return.
type databaseFS struct {
	vfs.FS
	path   string // of the database
	faults *faultHandler
	copies *sync.Map // see database

	obsolete obsoleteFiles
}

// Link makes Pebble copy the tables of a checkpoint. With hard links, damage to the store would
// damage its backups too.
func (*databaseFS) Link(_, _ string) error { return errors.ErrUnsupported }

func (d *databaseFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if ended, ok := d.copies.Load(d.PathDir(path)); ok {
		if err := ended.(func() error)(); err != nil {
			return nil, err
		}
	}
	if err := d.beforeMarker(path); err != nil {
		return nil, err
	}
	f, err := d.FS.Create(path, c)
	if err == nil && d.PathDir(path) == d.path && strings.HasSuffix(path, ".log") {
		f = &criticalFile{f, d.faults}
	}
	return f, err
}

// Open waits for a table as long as another program has it, since a failed compaction ends the store.
func (d *databaseFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(path, opts...)
	if inuse.Is(err) && strings.HasSuffix(path, ".sst") {
		d.faults.log.Warn("waiting for a file of the chain", "error", err)
		for inuse.Is(err) && d.faults.check() == nil {
			f, err = d.FS.Open(path, opts...) // retryFS pauses
		}
	}
	return f, err
}

// ReuseForWrite makes a new log if the old one is in use.
func (d *databaseFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.ReuseForWrite(from, to, c)
	if inuse.Is(err) {
		_ = d.Remove(from) // it is gone if only opening it has failed
		return d.Create(to, c)
	}
	if err == nil {
		f = &criticalFile{f, d.faults}
	}
	return f, err
}

func (d *databaseFS) OpenDir(path string) (vfs.File, error) {
	f, err := d.FS.OpenDir(path)
	if err == nil && path == d.path {
		f = &criticalFile{f, d.faults}
	}
	return f, err
}

func (d *databaseFS) Remove(path string) error {
	if err := d.beforeMarker(path); err != nil {
		return err
	}
	return d.obsolete.remove(d.FS, path)
}

func (d *databaseFS) MkdirAll(path string, _ os.FileMode) error { return d.FS.MkdirAll(path, dirMode) }

// beforeMarker syncs the directory before a marker of Pebble is created or
// removed. A marker names the manifest in use, which must be on disk before the
// marker is, and the new marker must be on disk before the old one goes.
func (d *databaseFS) beforeMarker(path string) error {
	if d.PathDir(path) != d.path || !strings.HasPrefix(d.PathBase(path), "marker.") {
		return nil
	}
	return newfile.SyncDirOn(d.FS, d.path)
}

// criticalFile is a log or a directory. A failed write to it ends the store.
type criticalFile struct {
	vfs.File
	faults *faultHandler
}

func (f *criticalFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	return n, f.check(err)
}

func (f *criticalFile) Sync() error     { return f.check(f.File.Sync()) }
func (f *criticalFile) SyncData() error { return f.check(f.File.SyncData()) }
func (f *criticalFile) Close() error    { return f.check(f.File.Close()) }

func (f *criticalFile) check(err error) error {
	if err != nil {
		f.faults.stop(err)
	}
	return nil
}
