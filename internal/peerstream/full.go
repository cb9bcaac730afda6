package peerstream

import (
	"errors"
	"io"
	"slices"
	"syscall"
)

// MayBeFull is the advice for a dial whose error satisfies IsClosedEarly.
const MayBeFull = "if lp2pnode doctor on that node says that it is full, raise its --max-peers, or give another node with --bootstrap; " +
	"otherwise check that the address leads to the p2p port of a running node"

// IsClosedEarly reports whether the error of a dial says that the other side has accepted the connection and then closed
// it, as a node does at its connection limits.
func IsClosedEarly(err error) bool {
	const aborted, reset = syscall.Errno(10053), syscall.Errno(10054) // of Windows
	causes := []error{io.EOF, syscall.ECONNRESET, syscall.EPIPE, aborted, reset}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}
