// Package newfile writes files safely: after a crash, a file has all of its new content or none.
// Write is for the files that users ask for, such as keys and receipts, and never replaces one.
// Replace is for the files of a data directory. What root writes gets the owner of its directory.
package newfile

import (
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// ErrExists means that the name of the new file is taken.
var ErrExists = safefile.ErrExists

// Check returns an error if the file exists, or if its directory does not.
func Check(path string) error { return safefile.Check(path) }

// Write writes a new file. If perm is for the owner alone, it refuses disks without permissions.
func Write(path string, content []byte, perm fs.FileMode) error {
	return safefile.Write(path, content, perm)
}

// WriteEncrypted writes a new file that only its owner may read, or everybody on a disk without
// permissions, such as a USB stick.
func WriteEncrypted(path string, content []byte) error { return safefile.WriteEncrypted(path, content) }

// WriteFunc is Write with the content that write produces.
func WriteFunc(path string, perm fs.FileMode, write func(io.Writer) error) error {
	return safefile.WriteFunc(path, perm, write)
}

// SyncDir writes the names in a directory to the disk, if the file system and the user's rights allow that.
func SyncDir(path string) error { return safefile.SyncDir(path) }

// SyncDirOn syncs a data directory on any file system. It fails if that is impossible.
func SyncDirOn(fs vfs.FS, dir string) error { return datadir.SyncDir(fs, dir) }

// OpenRegular opens a file for reading. It returns an error for a named pipe or a
// device, since opening or reading one may block for ever.
func OpenRegular(fs vfs.FS, path string) (f vfs.File, err error) {
	return datadir.OpenRegular(fs, path)
}

// MakeDir makes a directory and its parents, and syncs them. Only their owner may use them.
func MakeDir(fs vfs.FS, dir string) error { return datadir.MakeDir(fs, dir) }

// Replace replaces a file atomically and syncs it. Only its owner may read it. If another program
// keeps the file open, it stays as it was, and inuse.Is reports that.
func Replace(fs vfs.FS, path string, content []byte) error { return datadir.Replace(fs, path, content) }

// KeepOwner returns a file system on which everything that root creates gets the owner of its
// directory, so that a service can still use its data after maintenance. For other users, and
// for any file system but vfs.Default, it returns fs.
func KeepOwner(fs vfs.FS) vfs.FS { return datadir.KeepOwner(fs) }
