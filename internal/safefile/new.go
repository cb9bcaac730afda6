package safefile

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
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
		return noDirectory(path)
	}
	return err
}

func noDirectory(path string) error {
	return fmt.Errorf("cannot write %s: create the directory %s first", path, filepath.Dir(path))
}

// Write writes a new file. If perm is for the owner alone, it refuses disks without permissions.
func Write(path string, content []byte, perm fs.FileMode) error {
	return create(path, perm, perm&0o077 == 0, inheritOwner, writeAll(content))
}

// WriteEncrypted writes a new file that only its owner may read, or everybody on a disk without
// permissions, such as a USB stick.
func WriteEncrypted(path string, content []byte) error {
	return create(path, 0o600, false, inheritOwner, writeAll(content))
}

// WriteFunc is Write with the content that write produces. That may be large and take long, so it first removes what
// killed calls have left of the same file.
func WriteFunc(path string, perm fs.FileMode, write func(io.Writer) error) error {
	removeRemains(path)
	return create(path, perm, perm&0o077 == 0, inheritOwner, write)
}

func writeAll(content []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}
}

func create(path string, perm fs.FileMode, secret bool, grant func(*os.File) error, write func(io.Writer) error) error {
	if err := Check(path); err != nil {
		return err
	}
	partial := path + partialInfix + rand.Text()[:partialDigits]
	f, err := os.OpenFile(partial, os.O_CREATE|os.O_EXCL|os.O_WRONLY, perm)
	if err != nil {
		return err
	}
	defer remove(partial)
	_ = TryLock(f) // It keeps removeRemains away, which removes nothing where locks fail.
	if secret {
		// FAT and exFAT have neither permissions nor links. They must not get the secret even for a moment.
		probe := partial + "-link"
		if err := os.Link(partial, probe); err != nil {
			_ = f.Close() // it is empty
			return fmt.Errorf("cannot write the secret %s safely: %w (choose another disk)", path, errors.Unwrap(err))
		}
		defer remove(probe)
	}
	if err := errors.Join(grant(f), write(f), f.Sync(), f.Close()); err != nil {
		return err
	}
	if os.Link(partial, path) != nil { // a link never replaces a file
		if err := renameToNew(partial, path); err != nil {
			return err
		}
	}
	return SyncDir(filepath.Dir(path))
}

// renameToNew first takes the name with an empty file, so that it replaces no file of another process.
func renameToNew(from, to string) error {
	f, err := os.OpenFile(to, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return cmp.Or(Check(to), err)
	}
	if err = f.Close(); err == nil {
		err = Retry(func() error { return os.Rename(from, to) })
	}
	if err != nil {
		remove(to)
	}
	return err
}

// remove removes a temporary file if it can.
func remove(path string) { _ = Retry(func() error { return os.Remove(path) }) }
