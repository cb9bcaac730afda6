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
	if isOwnDir(fs, from) && isOwnDir(fs, to) {
		return copyMissingEntries(fs, from, to, skip)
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
	if err := copyTree(fs, from, partial, skip); err != nil {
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

func copyMissingEntries(fs vfs.FS, from, to string, skip func(error)) error {
	names, err := fs.List(from)
	if err != nil {
		skip(err)
		return nil
	}
	for _, name := range names {
		if err := CopyMissing(fs, fs.PathJoin(from, name), fs.PathJoin(to, name), skip); err != nil {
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

func copyTree(fs vfs.FS, from, to string, skip func(error)) error {
	if isLink(fs, from) { // Root must not follow a link that the node's user has made.
		skip(&os.PathError{Op: "copy", Path: from, Err: safefile.ErrNotFile})
		return nil
	}
	if info, err := fs.Stat(from); err != nil || !info.IsDir() {
		return copyFile(fs, from, to, skip)
	}
	names, err := fs.List(from)
	if err != nil {
		skip(err)
		return nil
	}
	if err := MakeDir(fs, to); err != nil {
		return err
	}
	for _, name := range names {
		if err := copyTree(fs, fs.PathJoin(from, name), fs.PathJoin(to, name), skip); err != nil {
			return err
		}
	}
	return SyncDir(fs, to)
}

func copyFile(fs vfs.FS, from, to string, skip func(error)) error {
	source, err := OpenRegular(fs, from)
	if err != nil {
		skip(err)
		return nil
	}
	defer source.Close()
	target, err := disk{fs}.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Sync(), target.Close())
}

func isLink(fs vfs.FS, path string) bool {
	if vfs.Root(fs) != vfs.Default {
		return false
	}
	_, err := os.Readlink(path)
	return err == nil
}
