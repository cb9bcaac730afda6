//go:build !(linux || darwin || dragonfly || freebsd || netbsd || openbsd)

package safefile

import (
	"errors"
	"os"
)

// CanLockPath reports whether this system has the lock of LockPath. Windows does not need it, because
// Pebble's lock belongs to the open file there.
const CanLockPath = false

func lockRecord(*os.File) error { return errors.ErrUnsupported }

func unlockRecord(*os.File) {}
