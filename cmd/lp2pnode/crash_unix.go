//go:build unix

package main

import (
	"os"
	"runtime"
	"syscall"
)

// disableCoreDumps keeps the memory of this process off the disk. It ignores errors, because a
// sandbox may forbid either step, and the command has to work there too.
func disableCoreDumps() {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_CORE, &limit) == nil {
		limit.Cur = 0
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &limit)
	}
	if runtime.GOOS == "linux" { // which ignores the limit if it pipes dumps to a crash reporter
		_ = os.WriteFile("/proc/self/coredump_filter", []byte("0"), 0o600)
	}
}
