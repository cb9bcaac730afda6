//go:build !unix

package httpguard

import "math"

// openFileLimit returns no limit, because sockets do not take the place of files here.
func openFileLimit() uint64 { return math.MaxUint64 }
