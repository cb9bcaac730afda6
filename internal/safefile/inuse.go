package safefile

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"
)

// limit is longer than a scan of a file, and shorter than the time that a node has to stop.
const limit = 3 * time.Second

// The error numbers of Windows.
const (
	accessDenied     = 5
	sharingViolation = 32
	lockViolation    = 33
	userMappedFile   = 1224
)

var errStillOpen = errors.New("another program has it open: close that program, or try again later")

// InUse reports whether an operation failed because another program has the file open. On Windows and
// its network shares, a backup program or virus scanner that reads a file keeps others from writing,
// renaming or removing it.
func InUse(err error) bool {
	number, _ := errors.AsType[syscall.Errno](err)
	if runtime.GOOS != "windows" {
		return number == syscall.EBUSY
	}
	if number == accessDenied { // a rename gets it if the target, or a file in the directory, is open
		return errors.As(err, new(*os.LinkError))
	}
	return number == sharingViolation || number == lockViolation || number == userMappedFile
}

// Retry calls op until the file is not in use, for a few seconds at most. It returns the last error.
func Retry(op func() error) error {
	began := time.Now()
	for pause := time.Millisecond; ; pause = min(2*pause, 100*time.Millisecond) {
		err := op()
		switch {
		case !InUse(err) || errors.Is(err, errStillOpen):
			return err
		case time.Since(began) >= limit:
			return fmt.Errorf("%w (%w)", err, errStillOpen)
		}
		time.Sleep(pause)
	}
}

// RetryOpen is Retry for an operation that has a result, such as an open file.
func RetryOpen[T any](op func() (T, error)) (result T, err error) {
	err = Retry(func() (err error) {
		result, err = op()
		return err
	})
	return result, err
}
