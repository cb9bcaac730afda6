//go:build !unix

package main

// hideInvitation does nothing, because this system cannot replace a process.
func hideInvitation() error { return nil }
