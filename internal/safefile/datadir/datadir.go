// Package datadir is package safefile for the files of a data directory, which are on a vfs.FS.
// A node must not forget a vote or a block, so here a directory that cannot be synced is an error.
package datadir

import (
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// OpenRegular opens a file for reading. It returns an error for a named pipe or a
// device, since opening or reading one may block for ever.
func OpenRegular(fs vfs.FS, path string) (vfs.File, error) {
	if info, err := fs.Stat(path); err == nil && !safefile.IsFile(info.Mode()) && !info.IsDir() {
		return nil, fmt.Errorf("%s %w", path, safefile.ErrNotFile)
	}
	return safefile.RetryOpen(func() (vfs.File, error) { return fs.Open(path) })
}

// MakeDir makes a directory and its parents, and syncs them. Only their owner may use them.
func MakeDir(fs vfs.FS, dir string) error {
	if _, err := fs.Stat(dir); err == nil {
		return nil
	}
	parent := fs.PathDir(dir)
	if parent != dir {
		if err := MakeDir(fs, parent); err != nil {
			return err
		}
	}
	if err := KeepOwner(fs).MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := SyncDir(fs, parent); !errors.Is(err, os.ErrPermission) { // the user need not be able to list it
		return err
	}
	return nil
}

// SyncDir writes the names in a directory to the disk.
func SyncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir) // unlike os.Open, this works on Windows too
	if err != nil {
		return err
	}
	if err = d.Sync(); safefile.IsUnsupported(err) {
		err = fmt.Errorf("cannot sync the directory %s: %w (a node's data needs that: choose a directory on a local disk)", dir, err)
	}
	return errors.Join(err, d.Close())
}

// Replace is [safefile.Replace] on a vfs.FS.
func Replace(fs vfs.FS, path string, content []byte) error {
	return safefile.Replace(disk{fs}, path, content)
}

// disk makes a safefile.Disk of a vfs.FS.
type disk struct{ vfs.FS }

func (d disk) Create(path string) (safefile.File, error) {
	f, err := d.FS.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil || vfs.Root(d.FS) != vfs.Default {
		return f, err
	}
	if err := errors.Join(os.Chmod(path, 0o600), safefile.InheritOwner(path)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (d disk) SyncName(path string) error { return SyncDir(d.FS, d.PathDir(path)) }
