package pebbledb

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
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

// Add begins to copy a file. When it returns nil, both files are open, so the first may be removed.
func (c *Copier) Add(ctx context.Context, from, to string) error {
	if failed := c.failed.Load(); failed != nil || ctx.Err() != nil {
		return cmp.Or(ctx.Err(), c.Wait())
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
func (c *Copier) Check(ctx context.Context, copied *DB) error {
	tables, err := copied.liveTables()
	for _, t := range tables {
		if result, ok := c.checked.Load(t.path); ok {
			err = cmp.Or(err, result.([1]error)[0], copied.checkSize(t))
		} else if err == nil {
			err = copied.scrubTable(ctx, t, rate.NewLimiter(rate.Inf, 0))
		}
	}
	return cmp.Or(err, copied.checkManifest())
}
