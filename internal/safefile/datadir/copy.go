package datadir

import (
	"errors"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// PartialSuffix follows the name of a file or directory until it is complete.
const PartialSuffix = ".partial"

// CopyMissing copies a file or a directory, unless the source is missing or the target exists. Into a directory that
// exists, it copies the entries that this lacks. Only the owner may read a copy, and a crash leaves each one whole or
// missing. What cannot be opened is left out, and passed to skip.
func CopyMissing(fs vfs.FS, from, to string, skip func(error)) error {
	return copier{fs: fs, skip: skip}.copyMissing(from, to)
}

// CopySecret is CopyMissing for a file that must get no further reader. A copy that root makes belongs to the
// owner of the source, and not to the owner of its new directory.
func CopySecret(fs vfs.FS, from, to string, skip func(error)) error {
	return copier{fs: fs, skip: skip, keepsOwner: true}.copyMissing(from, to)
}

type copier struct {
	fs         vfs.FS
	skip       func(error)
	keepsOwner bool
}

func (c copier) copyMissing(from, to string) error {
	fs := c.fs
	if isOwnDir(fs, from) && isOwnDir(fs, to) {
		return c.copyMissingEntries(from, to)
	}
	_, errFrom := fs.Stat(from)
	_, errTo := fs.Stat(to)
	if errors.Is(errFrom, os.ErrNotExist) || errTo == nil {
		return nil
	}
	partial := to + PartialSuffix
	if err := fs.RemoveAll(partial); err != nil {
		return err
	}
	if err := c.copyTree(from, partial); err != nil {
		return errors.Join(err, fs.RemoveAll(partial))
	}
	if _, err := fs.Stat(partial); errors.Is(err, os.ErrNotExist) { // It was skipped.
		return nil
	}
	if err := fs.Rename(partial, to); err != nil {
		return err
	}
	return SyncDir(fs, fs.PathDir(to))
}

func (c copier) copyMissingEntries(from, to string) error {
	names, err := c.fs.List(from)
	if err != nil {
		c.skip(err)
		return nil
	}
	for _, name := range names {
		if err := c.copyMissing(c.fs.PathJoin(from, name), c.fs.PathJoin(to, name)); err != nil {
			return err
		}
	}
	return nil
}

// isOwnDir reports whether a path is a directory, and not a link to one.
func isOwnDir(fs vfs.FS, path string) bool {
	info, err := fs.Stat(path)
	return err == nil && info.IsDir() && !isLink(fs, path)
}

func (c copier) copyTree(from, to string) error {
	fs := c.fs
	if isLink(fs, from) { // Root must not follow a link that the node's user has made.
		c.skip(&os.PathError{Op: "copy", Path: from, Err: safefile.ErrNotFile})
		return nil
	}
	if info, err := fs.Stat(from); err != nil || !info.IsDir() {
		return c.copyFile(from, to)
	}
	names, err := fs.List(from)
	if err != nil {
		c.skip(err)
		return nil
	}
	if err := MakeDir(fs, to); err != nil {
		return err
	}
	for _, name := range names {
		if err := c.copyTree(fs.PathJoin(from, name), fs.PathJoin(to, name)); err != nil {
			return err
		}
	}
	return SyncDir(fs, to)
}

func (c copier) copyFile(from, to string) error {
	source, err := OpenRegular(c.fs, from)
	if err != nil {
		c.skip(err)
		return nil
	}
	defer source.Close()
	target, err := c.create(to, source)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Sync(), target.Close())
}

// create makes the file for a copy of source. On a real disk, it is private from the start, because the directory
// may be open to others, and whoever opens the file before a chmod can read what is written later.
func (c copier) create(path string, source vfs.File) (safefile.File, error) {
	if vfs.Root(c.fs) != vfs.Default {
		return disk{c.fs}.Create(path)
	}
	info, err := source.Stat()
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if c.keepsOwner {
		err = safefile.CopyOwner(f, info)
	} else {
		err = safefile.InheritOwner(path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func isLink(fs vfs.FS, path string) bool {
	if vfs.Root(fs) != vfs.Default {
		return false
	}
	_, err := os.Readlink(path)
	return err == nil
}
