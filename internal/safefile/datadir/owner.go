package datadir

import (
	"errors"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// KeepOwner returns a file system on which everything that root creates gets the owner of its
// directory, so that a service can still use its data after maintenance. For other users, and
// for any file system but vfs.Default, it returns fs.
func KeepOwner(fs vfs.FS) vfs.FS {
	if fs != vfs.Default || os.Geteuid() != 0 {
		return fs
	}
	return ownerFS{fs}
}

type ownerFS struct{ vfs.FS }

func (o ownerFS) Unwrap() vfs.FS { return o.FS }

func (o ownerFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := o.FS.Create(path, c)
	return withOwner(path, f, err)
}

func (o ownerFS) OpenReadWrite(path string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := o.FS.OpenReadWrite(path, c, opts...)
	return withOwner(path, f, err)
}

func (o ownerFS) Lock(path string) (io.Closer, error) {
	lock, err := o.FS.Lock(path)
	return withOwner(path, lock, err)
}

func (o ownerFS) MkdirAll(dir string, perm os.FileMode) error {
	parent := o.PathDir(dir)
	if _, err := o.Stat(dir); !errors.Is(err, os.ErrNotExist) || parent == dir {
		return o.FS.MkdirAll(dir, perm)
	}
	if err := o.MkdirAll(parent, perm); err != nil {
		return err
	}
	if err := o.FS.MkdirAll(dir, perm); err != nil {
		return err
	}
	return safefile.InheritOwner(dir)
}

// withOwner sets the owner of a file that was opened, unless that failed with err.
func withOwner[F io.Closer](path string, f F, err error) (none F, _ error) {
	if err != nil {
		return none, err
	}
	if err := safefile.InheritOwner(path); err != nil {
		return none, errors.Join(err, f.Close())
	}
	return f, nil
}
