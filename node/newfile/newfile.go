// Package newfile writes files safely: after a crash, a file has all of its new content or none.
// Write is for the files that users ask for, such as keys and receipts, and never replaces one.
// Replace is for the files of a data directory. What root writes gets the owner of its directory.
package newfile

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrExists means that the name of the new file is taken.
var ErrExists = errors.New("exists")

// Check returns an error if the file exists, or if its directory does not.
func Check(path string) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s %w: choose another name, or remove the file", path, ErrExists)
	}
	_, err := os.Stat(filepath.Dir(path))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot write %s: create the directory %s first", path, filepath.Dir(path))
	}
	return err
}

// Write writes a new file.
func Write(path string, content []byte, perm fs.FileMode) error {
	return WriteFunc(path, perm, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// WriteFunc writes a new file with the content that write produces.
func WriteFunc(path string, perm fs.FileMode, write func(io.Writer) error) error {
	if err := Check(path); err != nil {
		return err
	}
	partial := path + ".partial-" + rand.Text()[:8]
	f, err := os.OpenFile(partial, os.O_CREATE|os.O_EXCL|os.O_WRONLY, perm)
	if err != nil {
		return err
	}
	defer os.Remove(partial)
	if err := errors.Join(inheritOwner(partial), write(f), f.Sync(), f.Close()); err != nil {
		return err
	}
	// A link never replaces a file, but some file systems have no links, such as those of USB sticks.
	if noLink := os.Link(partial, path); noLink != nil {
		if err := Check(path); err != nil {
			return err
		}
		if perm&0o077 == 0 { // they have no permissions either, and a race must not replace a key
			return fmt.Errorf("cannot write the secret %s safely: %w (choose another disk)", path, noLink)
		}
		if err := os.Rename(partial, path); err != nil {
			return err
		}
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir writes the names in a directory to the disk.
func SyncDir(path string) error { return SyncDirOn(vfs.Default, path) }
