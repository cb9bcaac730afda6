//go:build !unix

package main

// disableCoreDumps does nothing, because this system has no limit for them.
func disableCoreDumps() {}

// runAsInit does nothing, because this system has no process that is immune to signals.
func runAsInit() (status int, ran bool) { return 0, false }
