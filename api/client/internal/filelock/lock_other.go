//go:build !windows && (!unix || aix || solaris)

package filelock

import (
	"errors"
	"os"
)

// Try locks a file until it is closed, or returns ErrBusy. Others can still read the file.
func Try(f *os.File) error { return os.NewSyscallError("lock "+f.Name(), errors.ErrUnsupported) }
