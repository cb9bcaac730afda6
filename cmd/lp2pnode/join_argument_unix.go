//go:build unix

package main

import (
	"fmt"
	"os"
	"slices"
	"syscall"
)

// hideInvitation replaces this process if it has an invitation among its arguments, which every user of the machine can
// read for as long as the node runs. The new process has the same ID, streams and settings.
func hideInvitation() error {
	args, invitation := withoutInvitation(os.Args[1:])
	if invitation == "" {
		return nil
	}
	program, err := os.Executable()
	if err == nil {
		err = syscall.Exec(program, slices.Concat(os.Args[:1], args), append(os.Environ(), invitationVariable+"="+invitation))
	}
	return fmt.Errorf("cannot hide the invitation from other users: %w (pass it on standard input instead)", err)
}
