package store

import (
	"cmp"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// retryFS waits for files that another program has open. Remove and OpenReadWrite do not wait,
// because the store can continue without them.
type retryFS struct{ vfs.FS }

func (r retryFS) Unwrap() vfs.FS { return r.FS }

func (r retryFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return safefile.RetryOpen(func() (vfs.File, error) { return r.FS.Create(path, c) })
}

func (r retryFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	return safefile.RetryOpen(func() (vfs.File, error) { return r.FS.Open(path, opts...) })
}

func (r retryFS) Rename(from, to string) error {
	return safefile.Retry(func() error { return r.FS.Rename(from, to) })
}

func (r retryFS) RemoveAll(path string) error {
	return safefile.Retry(func() error { return r.FS.RemoveAll(path) })
}

// Lock waits for a reader of the file, but not for a process that has the lock. Windows reports both
// in the same way, but nobody can read a locked file. The error for a reader is a *fs.PathError.
//
// On a Unix disk, it replaces Pebble's lock, which belongs to the process and knows a file by its spelling.
func (r retryFS) Lock(path string) (lock io.Closer, err error) {
	if safefile.CanLockPath && vfs.Root(r.FS) == vfs.Default {
		return safefile.LockPath(path)
	}
	reader := safefile.Retry(func() error {
		if lock, err = r.FS.Lock(path); !safefile.InUse(err) {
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
