package store

import (
	"cmp"
	"io"
	"io/fs"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node/inuse"
)

// retryFS waits for files that another program has open. Remove and OpenReadWrite do not wait,
// because the store can continue without them.
type retryFS struct{ vfs.FS }

func (r retryFS) Unwrap() vfs.FS { return r.FS }

func (r retryFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return retryOpen(func() (vfs.File, error) { return r.FS.Create(path, c) })
}

func (r retryFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	return retryOpen(func() (vfs.File, error) { return r.FS.Open(path, opts...) })
}

func (r retryFS) Rename(from, to string) error {
	return inuse.Retry(func() error { return r.FS.Rename(from, to) })
}

func (r retryFS) RemoveAll(path string) error {
	return inuse.Retry(func() error { return r.FS.RemoveAll(path) })
}

// Lock waits for a reader of the file, but not for a process that has the lock. Windows reports both
// in the same way, but nobody can read a locked file. The error for a reader is a *fs.PathError.
func (r retryFS) Lock(path string) (lock io.Closer, err error) {
	reader := inuse.Retry(func() error {
		if lock, err = r.FS.Lock(path); !inuse.Is(err) {
			return nil
		}
		f, locked := vfs.Root(r.FS).Open(path)
		if locked != nil {
			return nil
		}
		_ = f.Close() // nothing was written
		return &fs.PathError{Op: "lock", Path: path, Err: err}
	})
	return lock, cmp.Or(reader, err)
}

func retryOpen(open func() (vfs.File, error)) (f vfs.File, err error) {
	err = inuse.Retry(func() (err error) {
		f, err = open()
		return err
	})
	return f, err
}

// obsoleteFiles are files of Pebble that could not be removed yet, because they were in use.
// Pebble itself would leave them until the next start.
type obsoleteFiles struct {
	mu    sync.Mutex
	paths []string // guarded by mu
}

// remove removes a file, or else in a later call.
func (o *obsoleteFiles) remove(files vfs.FS, path string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.paths = slices.DeleteFunc(o.paths, func(earlier string) bool { return !inuse.Is(files.Remove(earlier)) })
	if err := files.Remove(path); !inuse.Is(err) {
		return err
	}
	o.paths = append(o.paths, path)
	return nil
}
