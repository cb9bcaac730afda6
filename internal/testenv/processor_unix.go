//go:build unix

package testenv

import (
	"syscall"
	"time"
)

// ProcessorTime returns the processor time that this process has used, in user mode and in the kernel. A benchmark that
// reports it gives comparable figures on a busy machine.
func ProcessorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // Its arguments are valid.
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
