// Package pebbledb opens Pebble databases so that a fault of the disk is an error, and never the end
// of the process or a wrong answer. The chain's store and the state of applications use it.
//
// There are two kinds of faults. After a failed write, a database is unusable until the process
// starts again: see [DB.Failure]. Damage is found in what was written earlier. The rest of a damaged
// database stays usable: see [DB.Damage].
//
// Beside Pebble's files, the directory has:
//
//	MIRROR-N  a copy of MANIFEST-N
//	DAMAGED   the first damage that was found, for the next start
package pebbledb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// format is the format of Pebble's files that all releases write. Pebble raises a database to this
// format when it opens it, and cannot lower it again. A higher one could therefore prevent a rollback to
// the last release, which has to know the format first.
const format = pebble.FormatValueSeparation

// Options of Open.
type Options struct {
	Logger   *slog.Logger // nil logs nothing
	ReadOnly bool         // changes no file
	Create   bool         // makes a new database; otherwise it is damage if there is none
	// Tune sets sizes, compression and the like. It may be nil.
	Tune func(*pebble.Options)
	// Failure makes the error for a failed write of its cause. If it is nil, that is the cause.
	Failure func(cause error) error
}

// DB is an open database. Calls of Pebble that may write must go through Run.
type DB struct {
	*pebble.DB // Replace changes it
	faults

	disk    vfs.FS
	path    string
	options Options
	files   *databaseFS // what Pebble uses
	damage  damage
	running atomic.Bool // pebble.Open has returned
	stalled atomic.Bool // a write waits for a flush or a compaction
	mended  atomic.Bool // Open has restored the manifest from its mirror
	copies  sync.Map    // for the path of each running Copy, its *checkpoint

	stallDepth int // writes wait for a compaction while so many tables of level 0 overlap

	scrubbed atomic.Pointer[time.Time] // when Scrub last found no damage in all tables, or nil
}

// Open opens the database in a directory. If its files do not have one whole state, the error
// matches ErrDamaged and no file has changed.
func Open(disk vfs.FS, path string, options Options) (*DB, error) {
	log := cmp.Or(options.Logger, slog.New(slog.DiscardHandler))
	disk = readingFS{disk}
	d := &DB{disk: disk, path: path, options: options}
	d.faults = faults{log: log, describe: options.Failure, failed: make(chan struct{})}
	d.files = &databaseFS{FS: disk, db: d}
	if err := d.open(); err != nil {
		return nil, err
	}
	return d, nil
}

func (d *DB) open() error {
	d.damage.reset()
	d.running.Store(false)
	d.files.currentLog.Store(nil) // After Replace, another log may have its name.
	if !d.options.Create {
		if err := d.checkFiles(); err != nil {
			return Classify(err)
		}
	}
	options := d.pebbleOptions()
	options.EnsureDefaults()
	d.stallDepth = options.L0StopWritesThreshold
	opened := make(chan *pebble.DB, 1)
	err := d.Run(func() error {
		db, err := pebble.Open(d.path, options)
		opened <- db
		return err
	})
	if err != nil {
		return d.whyNotOpen(err)
	}
	d.DB = <-opened
	d.running.Store(true)
	_ = d.Run(func() error { // The next write returns a failure.
		startWaiting(options.Experimental.CompactionScheduler)
		return nil
	})
	return nil
}

// checkFiles looks for the damage that Pebble would not notice. It would then lose writes silently,
// and delete the tables that have them.
func (d *DB) checkFiles() error {
	m, err := d.currentManifest()
	if err == nil {
		err = cmp.Or(checkLogs(d.disk, d.path, m), d.checkClosedLogs(m))
	}
	if err == nil {
		err = d.loadDamage()
	}
	if err != nil || d.options.ReadOnly {
		return err
	}
	return d.mendManifest(m)
}

// whyNotOpen marks an error of pebble.Open as damage if it is. Pebble has no type of error for a table
// that is missing or has another size, so this looks at the tables.
func (d *DB) whyNotOpen(err error) error {
	if err = Classify(err); errors.Is(err, ErrDamaged) || d.options.Create || d.Failure() != nil {
		return err
	}
	o := d.pebbleOptions()
	o.ReadOnly, o.DisableConsistencyCheck = true, true
	tables := d.Run(func() error {
		db, err := pebble.Open(d.path, o)
		if err != nil {
			return err
		}
		defer db.Close()
		list, err := d.tables(db)
		if errors.Is(err, fs.ErrNotExist) {
			return Damaged("%s has lost a table: %s", d.path, firstLine(err))
		}
		for _, t := range list {
			err = cmp.Or(err, d.checkSize(t))
		}
		return err
	})
	if errors.Is(tables, ErrDamaged) {
		return tables
	}
	return err
}

func (d *DB) pebbleOptions() *pebble.Options {
	o := &pebble.Options{
		ErrorIfNotExists:   !d.options.Create,
		EventListener:      d.events(),
		FS:                 d.files,
		FormatMajorVersion: format,
		Logger:             pebbleLogger{&d.faults},
		MaxOpenFiles:       256,
		ReadOnly:           d.options.ReadOnly,
	}
	// The default scheduler looks ten times a second whether more compactions may run, which is most
	// of what an idle node does. Here the limit is always one, and each compaction starts the next.
	o.Experimental.CompactionScheduler = scheduler{pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest(), d}
	if d.options.Tune != nil {
		d.options.Tune(o)
	}
	if d.Damage() != nil {
		o.L0StopWritesThreshold = math.MaxInt32 // compactions may be impossible
	}
	return o
}

// Commit writes a batch, and syncs it if sync is set. Pebble then reuses the batch's memory. Its
// error is that of Failure.
func (d *DB) Commit(batch *pebble.Batch, sync bool) error {
	err := d.Run(func() error { return errors.Join(batch.Commit(&pebble.WriteOptions{Sync: sync}), batch.Close()) })
	if err != nil {
		return d.Fail(err) // Pebble does not say what became of the batch
	}
	return nil
}

// checkpoint is a running call of Copy.
type checkpoint struct {
	ended    func() error // why it must not go on, or nil
	addTable func(from, to string) error
}

// Copy writes a copy of the database to a new directory. If ctx ends, it stops before the next file.
func (d *DB) Copy(ctx context.Context, path string) error {
	return d.CopyWith(ctx, path, NewCopier(d.disk, nil))
}

// CopyWith is Copy with a new Copier for the tables, which can then check the copy.
func (d *DB) CopyWith(ctx context.Context, path string, tables *Copier) error {
	ended := func() error { return cmp.Or(ctx.Err(), tables.failure()) } // Otherwise Pebble copies what cannot be linked.
	d.copies.Store(path, &checkpoint{ended, func(from, to string) error { return tables.Add(ctx, from, to) }})
	defer d.copies.Delete(path)
	err := d.Run(func() error {
		if d.options.ReadOnly {
			return d.Checkpoint(path)
		}
		return d.Checkpoint(path, pebble.WithFlushedWAL()) // with the batches that were not synced
	})
	if d.Failure() == nil { // otherwise Pebble may still be adding tables
		err = cmp.Or(tables.Wait(), err)
	}
	if err == nil && d.options.ReadOnly {
		err = d.copyLogs(path)
	}
	if err != nil {
		return err
	}
	return d.fillManifestOf(path)
}

// copyLogs adds the logs whose writes are in no table to a copy. Pebble copies only those that it has
// begun since it opened the database.
func (d *DB) copyLogs(copied string) error {
	m, err := d.currentManifest()
	if err != nil {
		return err
	}
	firstLog, _ := m.position()
	logs, err := wal.Scan(wal.Dir{FS: d.disk, Dirname: d.path})
	for _, log := range logs {
		if uint64(log.Num) < firstLog {
			continue
		}
		_, path := log.SegmentLocation(0)
		err = cmp.Or(err, vfs.Copy(d.disk, path, d.disk.PathJoin(copied, d.disk.PathBase(path))))
	}
	return cmp.Or(err, datadir.SyncDir(d.disk, copied))
}

// Close closes the database and removes its spent logs, unless it is read-only or damaged. After a failed
// write it only returns that error: Pebble may wait for ever, and keeps its files until the process ends.
func (d *DB) Close() error {
	err := d.Run(d.DB.Close)
	if err == nil && !d.options.ReadOnly && d.Damage() == nil {
		d.removeSpentLogs()
	}
	return err
}

// Replace closes the database, calls swap, and opens what is in its directory then. If that does not
// exist, it makes an empty database. Nobody may use the DB meanwhile, except for asking about faults.
// Its error is that of Failure.
func (d *DB) Replace(swap func() error) error {
	err := d.Close()
	if d.Failure() == nil { // Close has freed everything, also if it repeats the error of a read
		err = swap()
	}
	if err == nil {
		_, missing := d.disk.Stat(d.path)
		d.options.Create = errors.Is(missing, fs.ErrNotExist)
		err = d.open()
	}
	if err != nil {
		return d.Fail(fmt.Errorf("replace %s: %w", d.path, err))
	}
	return nil
}
