//go:build !unix

package main

// disableCoreDumps does nothing, because this system has no limit for them.
func disableCoreDumps() {}
