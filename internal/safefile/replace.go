package safefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
)

// ReplaceSuffix ends the name of the file that Replace writes first. A crash may leave one.
const ReplaceSuffix = ".partial"

// Disk is what Replace needs of a file system.
type Disk interface {
	// Create makes an empty file that only its owner may read, in the place of any with that name.
	Create(path string) (File, error)
	Rename(from, to string) error
	Remove(path string) error
	// SyncName syncs the directory of a file.
	SyncName(path string) error
}

// File is a file of a Disk. Its Write may change the bytes that it gets.
type File interface {
	io.WriteCloser
	Sync() error
}

// RandomAccess is an open file that is read or written at offsets.
type RandomAccess interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Sync() error
	SyncData() error
}

// Replace replaces a file atomically and syncs it. Only its owner may read it. If another program
// keeps the file open, it stays as it was, and InUse reports that.
func Replace(disk Disk, path string, content []byte) error {
	partial := path + ReplaceSuffix
	f, err := RetryOpen(func() (File, error) { return disk.Create(partial) })
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	if _, err = f.Write(slices.Clone(content)); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = Retry(func() error { return disk.Rename(partial, path) })
	}
	if err == nil {
		err = disk.SyncName(path)
	} else {
		_ = disk.Remove(partial) // or a reader may open it, and block the next write
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// OS is the Disk of the operating system, for a user's files.
type OS struct{}

// Create implements Disk.
func (OS) Create(path string) (File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	if err := InheritOwner(path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Rename implements Disk.
func (OS) Rename(from, to string) error { return os.Rename(from, to) }

// Remove implements Disk.
func (OS) Remove(path string) error { return os.Remove(path) }

// SyncName implements Disk.
func (OS) SyncName(path string) error { return SyncDir(filepath.Dir(path)) }

// SyncLog syncs a log or a file of its recorder. It is a variable because a test cannot cut the power.
var SyncLog = (*os.File).Sync

// SyncDir writes the names in a directory of a user to the disk. It does nothing where that is
// impossible: on Windows, on some shared folders, and in a directory that the user may not list.
func SyncDir(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	dir, err := os.Open(path)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	} else if err != nil {
		return err
	}
	if err = dir.Sync(); IsUnsupported(err) {
		err = nil
	}
	return errors.Join(err, dir.Close())
}

// IsUnsupported reports whether a sync or a lock failed because the file system has none.
func IsUnsupported(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOLCK)
}

// IsFile reports whether a mode is that of a file with content. Windows calls the files of OneDrive
// and similar services irregular.
func IsFile(mode fs.FileMode) bool { return mode.Type()&^fs.ModeIrregular == 0 }
