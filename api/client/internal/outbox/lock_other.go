//go:build !windows && (!unix || aix || solaris)

package outbox

import (
	"errors"
	"os"
)

func tryLock(f *os.File) error { return os.NewSyscallError("lock "+f.Name(), errors.ErrUnsupported) }
