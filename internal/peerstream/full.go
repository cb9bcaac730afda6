package peerstream

import (
	"errors"
	"io"
	"slices"
	"syscall"
)

// IsClosedEarly reports whether the error of a dial says that the other side has accepted the connection and then closed
// it, as a node does at its connection limits.
func IsClosedEarly(err error) bool {
	const aborted, reset = syscall.Errno(10053), syscall.Errno(10054) // of Windows
	causes := []error{io.EOF, syscall.ECONNRESET, syscall.EPIPE, aborted, reset}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
