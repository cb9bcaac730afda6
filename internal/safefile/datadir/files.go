package datadir

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Files offers a vfs.FS to a package that must not depend on Pebble. Like package safefile, it passes
// over file systems that cannot sync a directory.
type Files struct{ vfs.FS }

// OSFiles returns the Files of the operating system.
func OSFiles() Files { return Files{KeepOwner(vfs.Default)} }

// OpenFile opens a regular file for reading, and returns its size.
func (f Files) OpenFile(path string) (safefile.RandomAccess, int64, error) {
	file, err := OpenRegular(f.FS, path)
	if err != nil {
		return nil, 0, err
	}
	info, err := file.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return file, info.Size(), nil
}

// CreateFile makes an empty file in the place of any with that name.
func (f Files) CreateFile(path string) (safefile.RandomAccess, error) {
	return f.Create(path, vfs.WriteCategoryUnspecified)
}

// MakeDir is the function MakeDir.
func (f Files) MakeDir(dir string) error { return unlessUnsupported(MakeDir(f.FS, dir)) }

// SyncDir is the function SyncDir.
func (f Files) SyncDir(dir string) error { return unlessUnsupported(SyncDir(f.FS, dir)) }

// FreeBytes returns how much this user may still write below a directory.
func (f Files) FreeBytes(dir string) (uint64, error) {
	usage, err := f.GetDiskUsage(dir)
	return usage.AvailBytes, err
}

func unlessUnsupported(err error) error {
	if safefile.IsUnsupported(err) {
		return nil
	}
	return err
}
