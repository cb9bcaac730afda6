package main

import (
	"fmt"
	"io"
	"runtime/debug"
)

// exitCrash is EX_SOFTWARE of sysexits.h.
const exitCrash = 70

// prepareForCrash makes a crash end the process with SIGABRT, and without a core dump, which would
// hold keys. By default Go exits with status 2, which scripts take for wrong usage or for a receipt
// that is not proved yet, and after which our systemd units do not restart.
func prepareForCrash() {
	disableCoreDumps()
	debug.SetTraceback("crash")
}

// catchPanic returns the status of a command, or exitCrash if it panics. Go cannot abort on Windows,
// and would exit with status 2 there.
func catchPanic(stderr io.Writer, command func() int) (status int) {
	defer func() {
		if cause := recover(); cause != nil {
			fmt.Fprintf(stderr, "panic: %v\n\n%s", cause, debug.Stack())
			status = exitCrash
		}
	}()
	return command()
}
