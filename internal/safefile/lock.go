package safefile

import (
	"errors"
	"fmt"
	"os"
)

var (
	// ErrBusy means that another program has the lock of a file.
	ErrBusy = errors.New("is in use by another command")
	// ErrNoLocks means that a file cannot be locked, as on NFS without its lock service. Waiting does not help.
	ErrNoLocks = errors.New("its file system has no locks (choose a directory on a local disk)")
)

// systemLock is a variable because a test cannot mount a file system without locks.
var systemLock = lockFile

// TryLock locks a file until it is closed, or returns ErrBusy or ErrNoLocks. Others can still read
// the file, except on an SMB share that Linux has mounted.
func TryLock(f *os.File) error { return tryLock(f, f.Name()) }

// tryLock uses name in its errors.
func tryLock(f *os.File, name string) error {
	switch err := systemLock(f); {
	case err == nil:
		return nil
	case errors.Is(err, ErrBusy):
		return busy(name)
	case IsUnsupported(err):
		return fmt.Errorf("cannot lock %s: %w", name, ErrNoLocks)
	default:
		return fmt.Errorf("cannot lock %s: %w", name, err)
	}
}

func busy(name string) error {
	return fmt.Errorf("%s %w: wait until that ends, or stop it", name, ErrBusy)
}
