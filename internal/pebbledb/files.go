package pebbledb

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// databaseFS is the file system that Pebble uses. Pebble panics if it cannot write a log or sync a
// directory, so databaseFS reports these failures and does not return. It also mirrors the manifest,
// and checks what is read from tables.
type databaseFS struct {
	vfs.FS
	db *DB

	manifests  sync.Mutex              // held while a manifest and its mirror are written or compared
	currentLog atomic.Pointer[logFile] // the last one that was begun since the database was opened, or nil

	mu       sync.Mutex
	obsolete []string // could not be removed yet, because they were in use; guarded by mu
}

// is reports whether path is a file of the database itself whose name has a prefix.
func (d *databaseFS) is(path, prefix string) bool {
	return strings.HasPrefix(d.PathBase(path), prefix) && d.PathJoin(d.db.path, d.PathBase(path)) == path
}

// Link copies a table of a checkpoint. With hard links, damage to the database would damage its backups too.
// After an error, Pebble tries to copy the table itself.
func (d *databaseFS) Link(from, to string) error {
	if c, ok := d.db.copies.Load(d.PathDir(to)); ok {
		return c.(*checkpoint).addTable(from, to)
	}
	return errors.ErrUnsupported
}

func (d *databaseFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c, ok := d.db.copies.Load(d.PathDir(path)); ok {
		if err := c.(*checkpoint).ended(); err != nil {
			return nil, err
		}
	}
	if err := d.beforeMarker(path); err != nil {
		return nil, err
	}
	if d.is(path, "") && strings.HasSuffix(path, ".log") {
		d.db.noteClosedLogs()
	}
	f, err := d.FS.Create(path, c)
	switch {
	case err != nil:
		return nil, err
	case d.is(path, manifestPrefix):
		return d.mirror(f, path, c)
	case d.is(path, "") && strings.HasSuffix(path, ".log"):
		return d.beginLog(f, path), nil
	}
	return f, nil
}

func (d *databaseFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	switch {
	case d.is(path, manifestPrefix):
		m, err := d.readManifest(path)
		return vfs.NewMemFile(m.content), err
	case d.is(path, "OPTIONS-"): // it has no checksum, and nothing that a release has ever changed
		return vfs.NewMemFile(nil), nil
	case strings.HasSuffix(path, ".sst"):
		return d.openTable(path, opts...)
	case strings.HasSuffix(path, ".log"):
		return d.openLog(path, opts...)
	}
	return d.FS.Open(path, opts...)
}

// ReuseForWrite makes a new log if the old one is in use, gone or damaged.
func (d *databaseFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	d.db.noteClosedLogs()
	f, err := d.FS.ReuseForWrite(from, to, c)
	if safefile.InUse(err) || errors.Is(err, os.ErrNotExist) || (readingFS{d.FS}).damageOf(err, from) != nil {
		_ = d.Remove(from) // it is gone if only opening it has failed
		return d.Create(to, c)
	}
	if err != nil {
		return nil, err
	}
	return d.beginLog(f, to), nil
}

func (d *databaseFS) OpenDir(path string) (vfs.File, error) {
	f, err := d.FS.OpenDir(path)
	if err == nil && path == d.db.path {
		f = &criticalFile{f, &d.db.faults}
	}
	return f, err
}

func (d *databaseFS) Remove(path string) error {
	if d.db.options.ReadOnly && d.is(path, "") {
		return nil // after a checkpoint, Pebble removes obsolete logs even from a read-only database
	}
	if err := d.beforeMarker(path); err != nil {
		return err
	}
	if d.is(path, manifestPrefix) {
		_ = d.removeSoon(d.mirrorOf(path)) // the next start removes it too
	}
	return d.removeSoon(path)
}

// removeSoon removes a file, or else in a later call. Pebble itself would leave it until the next start.
func (d *databaseFS) removeSoon(path string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.obsolete = slices.DeleteFunc(d.obsolete, func(earlier string) bool { return !safefile.InUse(d.FS.Remove(earlier)) })
	if err := d.FS.Remove(path); !safefile.InUse(err) {
		return d.db.NoteIfDamaged(err, path)
	}
	d.obsolete = append(d.obsolete, path)
	return nil
}

func (d *databaseFS) MkdirAll(path string, _ os.FileMode) error { return d.FS.MkdirAll(path, 0o700) }

// beforeMarker syncs the directory before a marker of Pebble is created or removed. A marker names
// the manifest in use, which must be on disk before the marker is, and the new marker must be on
// disk before the old one goes.
func (d *databaseFS) beforeMarker(path string) error {
	if !d.is(path, "marker.") {
		return nil
	}
	return datadir.SyncDir(d.FS, d.db.path)
}

// criticalFile is a log or a directory. A failed write to it ends the database.
type criticalFile struct {
	vfs.File
	faults *faults
}

func (f *criticalFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	return n, f.check(err)
}

func (f *criticalFile) Sync() error     { return f.check(f.File.Sync()) }
func (f *criticalFile) SyncData() error { return f.check(f.File.SyncData()) }
func (f *criticalFile) Close() error    { return f.check(f.File.Close()) }

func (f *criticalFile) check(err error) error {
	f.faults.stopIf(err)
	return nil
}

// ReadFile returns at most limit bytes of a regular file. If the file system reports the file as damaged,
// the error matches ErrDamaged.
func ReadFile(disk vfs.FS, path string, limit int64) ([]byte, error) {
	f, err := datadir.OpenRegular(disk, path)
	if err != nil {
		return nil, unreadable(err)
	}
	content, err := io.ReadAll(io.LimitReader(f, limit))
	return content, errors.Join(unreadable(err), f.Close())
}
