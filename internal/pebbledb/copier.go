package pebbledb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"
)

// A Copier has several files under way, so that the processors and the disk work at the same time.
const (
	copiedAtOnce = 4
	syncedAtOnce = 64
)

// Copier copies the files of a database to a new directory. It checks each table of the copy while that
// is in the system's cache and on its way to the disk, so the check adds little to the time of the copy.
// One goroutine calls its methods.
type Copier struct {
	checker          *DB // only for its way of reading tables
	copying, syncing errgroup.Group
	failed           atomic.Pointer[error] // the first failure
	checked          sync.Map              // for the path of each table in the copy, the result of its check

	links    bool              // tables are linked instead of copied
	progress func(bytes int64) // gets the size of the files that are under way or done; may be nil
	bytes    int64
}

// NewCopier returns a Copier for a disk. progress may be nil.
func NewCopier(disk vfs.FS, progress func(bytes int64)) *Copier {
	c := &Copier{checker: &DB{disk: readingFS{disk}, options: Options{ReadOnly: true}}, progress: progress}
	c.checker.log = slog.New(slog.DiscardHandler)
	c.checker.damage.reset()
	c.copying.SetLimit(copiedAtOnce)
	c.syncing.SetLimit(syncedAtOnce)
	return c
}

// ErrNoLink means that a table cannot get a second name in the new directory.
var ErrNoLink = errors.New("cannot make a hard link")

// NewLinker returns a Copier that makes hard links of the tables, which Pebble never changes, and copies the other files.
// It fails rather than copy a table. Check reads the tables, so it is Check that reports the progress.
func NewLinker(disk vfs.FS, progress func(bytes int64)) *Copier {
	c := NewCopier(disk, progress)
	c.links = true
	return c
}

// IsTable reports whether a file of a database is a table.
func IsTable(path string) bool { return strings.HasSuffix(path, ".sst") }

// link syncs the table too, because another program may just have written it. Windows syncs only files that are open
// for writing, which a shared table must never be.
func (c *Copier) link(from, to string) error {
	if err := c.checker.disk.Link(from, to); err != nil {
		return fmt.Errorf("%w: %w", ErrNoLink, err)
	}
	if runtime.GOOS == "windows" {
		return nil
	}
	f, err := c.checker.disk.Open(to)
	if err != nil {
		return err
	}
	c.syncing.Go(func() error { return c.fail(errors.Join(f.Sync(), f.Close())) })
	return nil
}

// failure returns the first failure so far, or nil.
func (c *Copier) failure() error {
	if failed := c.failed.Load(); failed != nil {
		return *failed
	}
	return nil
}

// Add begins to copy a file. When it returns nil, both files are open, so the first may be removed.
func (c *Copier) Add(ctx context.Context, from, to string) error {
	if failed := c.failed.Load(); failed != nil || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), c.Wait())
	}
	if c.links && IsTable(from) {
		return c.fail(c.link(from, to))
	}
	disk := c.checker.disk
	src, err := disk.Open(from, vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	info, err := src.Stat()
	var dst vfs.File
	if err == nil {
		dst, err = disk.Create(to, vfs.WriteCategoryUnspecified)
	}
	if err != nil {
		return errors.Join(err, src.Close())
	}
	c.copying.Go(func() error { return c.fail(c.copy(ctx, src, dst, to, info.Size())) })
	if c.bytes += info.Size(); c.progress != nil {
		c.progress(c.bytes)
	}
	return nil
}

func (c *Copier) fail(err error) error {
	if err != nil {
		c.failed.CompareAndSwap(nil, &err)
	}
	return err
}

// copy closes both files. A damaged table is no failure yet, because the database may not need it.
func (c *Copier) copy(ctx context.Context, src, dst vfs.File, to string, size int64) (err error) {
	if size > 0 { // the files of /proc seem empty, and may never end
		_, err = io.Copy(dst, src)
	}
	if err = errors.Join(err, src.Close()); err != nil {
		return errors.Join(err, dst.Close())
	}
	c.syncing.Go(func() error { return c.fail(errors.Join(dst.Sync(), dst.Close())) })
	if strings.HasSuffix(to, ".sst") {
		c.checked.Store(to, [1]error{Classify(c.checker.readBlocks(ctx, to, rate.NewLimiter(rate.Inf, 0)))})
	}
	return nil
}

// Wait waits until all files are on the disk, and returns the first failure. Call it also after an error of Add.
func (c *Copier) Wait() error { return cmp.Or(c.copying.Wait(), c.syncing.Wait()) }

// Check is Scrub for the copy after it was opened. It reads only the tables that the Copier has not checked.
// A compaction may remove a table meanwhile, so scrubTable decides about one that is missing.
func (c *Copier) Check(ctx context.Context, copied *DB) error {
	tables, err := copied.liveTables()
	for _, t := range tables {
		if result, ok := c.checked.Load(t.path); ok && copied.checkSize(t) == nil {
			err = cmp.Or(err, result.([1]error)[0])
		} else if err == nil {
			err = cmp.Or(ctx.Err(), copied.scrubTable(ctx, t, rate.NewLimiter(rate.Inf, 0)))
		}
		if c.links && c.progress != nil {
			c.bytes += t.size
			c.progress(c.bytes)
		}
	}
	return cmp.Or(err, copied.checkManifest())
}
