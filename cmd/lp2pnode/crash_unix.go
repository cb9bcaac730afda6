//go:build unix

package main

import (
	"os"
	"os/signal"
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

// runAsInit runs the program again as a child if this is the first process of a container, and returns
// the child's status as a shell shows it. The kernel does not let the first process abort, so Go would end
// a crash with status 2. If there can be no child, the caller runs the command itself.
func runAsInit() (status int, ran bool) {
	if os.Getpid() != 1 {
		return 0, false
	}
	program, err := os.Executable()
	if err != nil {
		return 0, false
	}
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGABRT, syscall.SIGSEGV, syscall.SIGBUS)
	child, err := os.StartProcess(program, os.Args, &os.ProcAttr{Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}})
	if err != nil {
		signal.Stop(signals)
		return 0, false
	}
	go func() {
		for s := range signals {
			_ = child.Signal(s) // fails only if the child has ended
		}
	}()
	state, err := child.Wait()
	if err != nil {
		return exitCrash, true
	}
	if end, ok := state.Sys().(syscall.WaitStatus); ok && end.Signaled() {
		return 128 + int(end.Signal()), true
	}
	return state.ExitCode(), true
}
