package archive

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/lp2pnode/lp2pnode/api/client/internal/filelock"
)

// partialSuffix ends the name of a receipt file that is not complete. The name is fixed, so that the
// next call replaces what a killed one has left, which may have items that are erased later.
const partialSuffix = ".lp2p-partial"

// ErrBusy means that another program is writing the receipt file.
var ErrBusy = errors.New("is in use by another command")

// locked is an open file that no other call of this package writes. Other programs ignore the lock,
// so each write goes to the end of the file, after what they have appended.
type locked struct {
	f    *os.File
	path string
}

// lock takes the lock of an open file, or closes it. The file must still have its name then.
func lock(f *os.File, name string) (*locked, error) {
	err := filelock.Try(f)
	if err == nil {
		held, heldErr := f.Stat()
		named, namedErr := os.Lstat(f.Name())
		if heldErr != nil || namedErr != nil || !os.SameFile(held, named) {
			err = filelock.ErrBusy
		}
	}
	if err == nil {
		return &locked{f, f.Name()}, nil
	}
	_ = f.Close() // nothing was written
	if errors.Is(err, filelock.ErrBusy) {
		return nil, fmt.Errorf("%s %w: wait until that ends, or stop it", name, ErrBusy)
	}
	return nil, err
}

// lockExisting opens the regular file that a path leads to.
func lockExisting(path string) (*locked, error) {
	info, err := os.Lstat(path)
	if err == nil && info.Mode()&fs.ModeSymlink != 0 {
		if path, err = filepath.EvalSymlinks(path); err == nil {
			info, err = os.Lstat(path)
		}
	}
	if err != nil {
		return nil, err
	} else if !info.Mode().IsRegular() {
		return nil, existsf(path, "is not a regular file: choose another name")
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return nil, err
	}
	return lock(f, path)
}

// lockPartial opens the empty file that publish will give the name path.
func lockPartial(path string, perm fs.FileMode) (*locked, error) {
	for {
		f, err := os.OpenFile(path+partialSuffix, os.O_RDWR|os.O_APPEND|os.O_CREATE|os.O_EXCL, perm)
		switch {
		case err == nil:
			return lock(f, path)
		case errors.Is(err, fs.ErrNotExist):
			return nil, fmt.Errorf("cannot write %s: create the directory %s first", path, filepath.Dir(path))
		case !errors.Is(err, fs.ErrExist):
			return nil, err
		}
		if f, err = os.OpenFile(path+partialSuffix, os.O_RDWR, 0); err != nil {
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

// isWindows is true where an open file cannot be renamed or removed. That also keeps a call from
// doing so to a file that another one has locked meanwhile.
const isWindows = runtime.GOOS == "windows"

// remove removes the file, and releases the lock.
func (l *locked) remove() error {
	if isWindows {
		_ = l.f.Close() // its content is not needed
	}
	defer l.f.Close()
	return os.Remove(l.f.Name())
}

// discard removes a partial file. One that has got its name stays.
func (l *locked) discard() {
	if filepath.Ext(l.path) == partialSuffix {
		_ = l.remove() // or else the next call does
	}
	_ = l.f.Close()
}

// publish syncs a partial file, and gives it its name. It stays locked.
func (l *locked) publish(path string) error {
	err := l.f.Sync()
	if err == nil && isWindows {
		err = l.f.Close()
	}
	if err == nil {
		err = os.Rename(l.path, path)
	}
	if err != nil {
		return err
	}
	if l.path = path; isWindows { // which cannot sync a directory
		again, err := lockExisting(path)
		if err == nil {
			l.f = again.f
		}
		return err
	}
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// rewrite replaces the content of the file completely or not at all.
func (l *locked) rewrite(write func(io.Writer) error) error {
	info, err := l.f.Stat()
	if err != nil {
		return err
	}
	next, err := lockPartial(l.path, info.Mode().Perm())
	if err != nil {
		return err
	}
	copyAccess(next.f, info)
	if err = write(next.f); err == nil {
		if isWindows {
			_ = l.f.Close() // it was only read
		}
		err = next.publish(l.path)
	}
	if err != nil {
		next.discard()
		return err
	}
	_ = l.f.Close()
	l.f = next.f
	return nil
}
