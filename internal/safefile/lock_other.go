//go:build !windows && (!unix || aix || solaris)

package safefile

import (
	"errors"
	"os"
)

func lockFile(*os.File) error { return errors.ErrUnsupported }
