package safefile

import (
	"errors"
	"io"
	"os"
)

// LockPath creates a lock file if it is missing, and locks it until Close. It returns ErrBusy if the file
// is locked under any name, by this process or another.
//
// The lock excludes the POSIX record locks that Pebble takes, as earlier releases do. Unlike those, it
// belongs to the open file, so it survives when other code in the process opens and closes the same file.
// Call it only if CanLockPath is true.
func LockPath(path string) (io.Closer, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, err
	}
	err = InheritOwner(path)
	if err == nil {
		err = lockRecord(f)
	}
	if err != nil {
		_ = f.Close() // nothing was written
		if errors.Is(err, ErrBusy) {
			return nil, busy(path)
		}
		return nil, err
	}
	return pathLock{f}, nil
}

type pathLock struct{ file *os.File }

// Close unlocks first, because a child process shares the open file until it has executed its program.
func (l pathLock) Close() error {
	unlockRecord(l.file)
	return l.file.Close()
}
