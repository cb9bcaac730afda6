package safefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// LockedSuffix ends the name of a Locked file that is not complete. The name is fixed, so that the
// next call replaces what a killed one has left, which may have content that is erased later.
const LockedSuffix = ".lp2p-partial"

// ErrNotFile means that a path leads to a directory, a pipe or a device.
var ErrNotFile = errors.New("is not a regular file")

// isWindows is true where an open file cannot be renamed or removed. That also keeps a call from
// doing so to a file that another one has locked meanwhile.
const isWindows = runtime.GOOS == "windows"

// Locked is an open file that no other Locked writes. Other programs ignore the lock, so each write
// goes to the end of the file, after what they have appended.
type Locked struct {
	*os.File        // Publish and Rewrite may change it
	Path     string // its present name
	partial  bool   // Publish has not renamed it yet
}

// lock takes the lock of an open file, or closes it. The file must still have its name then.
func lock(f *os.File, name string) (*Locked, error) {
	err := tryLock(f, name)
	if err == nil {
		if held, heldErr := f.Stat(); heldErr != nil || !stillIs(held, f.Name()) {
			err = busy(name)
		}
	}
	if err != nil {
		_ = f.Close() // nothing was written
		return nil, err
	}
	return &Locked{File: f, Path: f.Name()}, nil
}

func stillIs(file fs.FileInfo, path string) bool {
	named, err := os.Lstat(path)
	return err == nil && os.SameFile(file, named)
}

func openFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	return RetryOpen(func() (*os.File, error) { return os.OpenFile(path, flag, perm) })
}

// LockExisting opens the regular file that a path leads to.
func LockExisting(path string) (*Locked, error) {
	info, err := os.Lstat(path)
	if err == nil && info.Mode()&fs.ModeSymlink != 0 {
		if path, err = filepath.EvalSymlinks(path); err == nil {
			info, err = os.Lstat(path)
		}
	}
	if err != nil {
		return nil, err
	} else if !IsFile(info.Mode()) {
		return nil, fmt.Errorf("%s %w, but %w: choose another name", path, ErrExists, ErrNotFile)
	}
	f, err := openFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return nil, err
	}
	return lock(f, path)
}

// LockPartial opens the empty file that Publish will give the name path.
func LockPartial(path string, perm fs.FileMode) (*Locked, error) {
	return lockPartial(path, perm, inheritOwner)
}

func lockPartial(path string, perm fs.FileMode, grant func(*os.File) error) (*Locked, error) {
	for {
		f, err := openFile(path+LockedSuffix, os.O_RDWR|os.O_APPEND|os.O_CREATE|os.O_EXCL, perm)
		switch {
		case err == nil:
			return lockNew(f, path, grant)
		case errors.Is(err, fs.ErrNotExist):
			return nil, noDirectory(path)
		case !errors.Is(err, fs.ErrExist):
			return nil, err
		}
		if f, err = openFile(path+LockedSuffix, os.O_RDWR, 0); err != nil {
			return nil, err
		}
		left, err := lock(f, path)
		if err == nil {
			err = left.remove()
		}
		if err != nil {
			return nil, err
		}
	}
}

// lockNew locks a partial file that this call has made, and leaves none if there are no locks.
func lockNew(f *os.File, path string, grant func(*os.File) error) (*Locked, error) {
	l, err := lock(f, path)
	if err != nil {
		if !errors.Is(err, ErrBusy) { // or else the other program removes it
			remove(f.Name())
		}
		return nil, err
	}
	l.partial = true
	if err := grant(f); err != nil {
		l.Discard()
		return nil, err
	}
	return l, nil
}

// remove removes the file, and releases the lock.
func (l *Locked) remove() error {
	if isWindows {
		_ = l.Close() // its content is not needed
	}
	defer l.Close()
	return Retry(func() error { return os.Remove(l.Path) })
}

// Discard closes the file, and removes it unless it has got its name.
func (l *Locked) Discard() {
	if l.partial {
		_ = l.remove() // or else the next call does
	}
	_ = l.Close()
}

// Publish syncs a partial file, and gives it its name. It stays locked.
func (l *Locked) Publish(path string) error { return l.publish(path, nil) }

// publish replaces the file old, unless that is nil.
func (l *Locked) publish(path string, old fs.FileInfo) error {
	own, err := l.Stat()
	if err == nil {
		err = l.Sync()
	}
	if err == nil && isWindows {
		err = l.Close()
	}
	if err != nil {
		return err
	}
	if err := Retry(func() error {
		if isWindows && !(isUnchanged(own, l.Path) && isUnchanged(old, path)) { // neither is locked while this waits
			return busy(path)
		}
		return os.Rename(l.Path, path)
	}); err != nil {
		return err
	}
	if l.Path, l.partial = path, false; isWindows {
		again, err := LockExisting(path)
		if err != nil {
			return err
		}
		l.File = again.File
	}
	return SyncDir(filepath.Dir(path))
}

// isUnchanged reports whether a path has a file of the size that it had, or still has none.
func isUnchanged(before fs.FileInfo, path string) bool {
	now, err := os.Lstat(path)
	if before == nil || err != nil {
		return before == nil && err != nil
	}
	return now.Size() == before.Size()
}

// Rewrite replaces the content of the file completely or not at all.
func (l *Locked) Rewrite(write func(io.Writer) error) error {
	info, err := l.Stat()
	if err != nil {
		return err
	}
	next, err := LockPartial(l.Path, 0o600) // until it has the right group
	if err != nil {
		return err
	}
	copyAccess(next.File, l.Path, info)
	if err = write(next.File); err == nil {
		if isWindows {
			_ = l.Close() // it was only read
		}
		err = next.publish(l.Path, info)
	}
	if err != nil {
		next.Discard()
		return err
	}
	_ = l.Close()
	l.File = next.File
	return nil
}

// Shorten cuts the file to a size. Windows cannot do that through a descriptor that appends.
func (l *Locked) Shorten(size int64) error {
	return Retry(func() error { return os.Truncate(l.Path, size) })
}
