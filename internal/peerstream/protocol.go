package peerstream

import "strings"

// IsOtherProtocol reports whether the error of a dial says that a program has answered which does not speak libp2p,
// such as an HTTP server. It compares the text, because go-multistream has no value for this error.
func IsOtherProtocol(err error) bool {
	return err != nil && strings.Contains(err.Error(), "message did not have trailing newline")
}
