package safefile

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// CanLockPath reports whether this system has the lock of LockPath.
const CanLockPath = true

// lockRecord takes an open file description lock, because Linux keeps flock apart from record locks.
func lockRecord(f *os.File) error {
	whole := unix.Flock_t{Type: unix.F_WRLCK}
	err := unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &whole)
	if errors.Is(err, unix.EINVAL) { // Some sandboxes lack such locks. There flock covers this process.
		if err := lockFile(f); err != nil {
			return err
		}
		err = unix.FcntlFlock(f.Fd(), unix.F_SETLK, &whole)
	}
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return ErrBusy
	}
	return err
}

func unlockRecord(f *os.File) {
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK}) // or else closing does
}
