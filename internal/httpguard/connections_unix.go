//go:build unix

package httpguard

import "syscall"

// openFileLimit returns how many files the process may open now. Operators can change that while it runs.
func openFileLimit() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return 1024
	}
	return uint64(limit.Cur) // it is signed on some systems
}
