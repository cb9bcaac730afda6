//go:build darwin || dragonfly || freebsd || netbsd || openbsd

package safefile

import (
	"os"
	"syscall"
)

// CanLockPath reports whether this system has the lock of LockPath.
const CanLockPath = true

// lockRecord uses flock, which conflicts with record locks on these systems.
func lockRecord(f *os.File) error { return lockFile(f) }

func unlockRecord(f *os.File) {
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // or else closing does
}
