package newfile

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node/inuse"
)

// OpenRegular opens a file for reading. It returns an error for a named pipe or a
// device, since opening or reading one may block for ever.
func OpenRegular(fs vfs.FS, path string) (f vfs.File, err error) {
	if info, err := fs.Stat(path); err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	err = inuse.Retry(func() (err error) {
		f, err = fs.Open(path)
		return err
	})
	return f, err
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
	return SyncDirOn(fs, parent)
}

// SyncDirOn is SyncDir on any file system.
func SyncDirOn(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir) // unlike os.Open, this works on Windows too
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Replace replaces a file atomically and syncs it. Only its owner may read it. If another program
// keeps the file open, it stays as it was, and inuse.Is reports that.
func Replace(fs vfs.FS, path string, content []byte) error {
	partial := path + ".partial"
	var f vfs.File
	err := inuse.Retry(func() (err error) {
		f, err = fs.Create(partial, vfs.WriteCategoryUnspecified)
		return err
	})
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if vfs.Root(fs) == vfs.Default {
		err = errors.Join(os.Chmod(partial, 0o600), inheritOwner(partial))
	}
	if err == nil {
		_, err = f.Write(slices.Clone(content)) // a vfs.File may change what it gets
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = errors.Join(inuse.Retry(func() error { return fs.Rename(partial, path) }), SyncDirOn(fs, fs.PathDir(path)))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
