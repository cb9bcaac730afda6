package safefile

import (
	"io/fs"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestRetryWaitsOnlyForAReaderAndOnlyOnce(t *testing.T) {
	busy := &fs.PathError{Op: "open", Path: "TIP", Err: syscall.EBUSY}
	if runtime.GOOS == "windows" {
		busy.Err = syscall.Errno(sharingViolation)
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if err := Retry(func() error { return fs.ErrPermission }); err != fs.ErrPermission || time.Since(began) > 0 {
			t.Errorf("want another error at once, got %v after %s", err, time.Since(began))
		}
		if err := Retry(func() error {
			if time.Since(began) < 2*time.Second {
				return busy
			}
			return nil
		}); err != nil {
			t.Errorf("want success after two seconds, got %v", err)
		}
		began = time.Now()
		err := Retry(func() error { return Retry(func() error { return busy }) })
		if !InUse(err) || strings.Count(err.Error(), "another program") != 1 || time.Since(began) > limit+time.Second {
			t.Errorf("want the cause once, got %v after %s", err, time.Since(began))
		}
	})
}
