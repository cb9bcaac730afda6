package main

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// relaxTimers lets the kernel end the sleeps of this process up to a millisecond late. Otherwise the monitor thread of
// Go's runtime wakes about ten thousand times a second while a service is busy.
func relaxTimers() {
	// It fails in a build with cgo, and in some sandboxes. The service then merely needs more processor time.
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(time.Millisecond), 0)
}
