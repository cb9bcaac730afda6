// Package transfer has the rule by which every transfer of this program ends, between peers and over HTTP.
//
// The other side is dead when no byte at all has come from it for [Silence]. A transfer is too slow when it has
// taken [Grace] longer than its bytes need at [Floor]. No other deadline ends a transfer whose bytes are moving,
// because everything on a link shares one queue, so a deadline for a small message would also cover a large one.
//
// Over HTTP, all outgoing requests pass through internal/apitransport, and all servers through
// httpguard.LimitTransfers. Both ask the kernel what has moved, because buffers, TLS and compression hide progress from
// reads and writes.
package transfer

import "time"

const (
	// Silence is how long the other side may send nothing.
	Silence = 10 * time.Second
	// LinkFloor is the rate of the slowest link that is supported, in bytes a second. It is 32 kbit/s.
	LinkFloor = 4000
	// Floor is the lowest rate of one transfer, in bytes a second, since eight transfers may share a link.
	Floor = LinkFloor / 8
	// Grace is how long a transfer may wait in the queues of a link.
	Grace = 2 * time.Minute
)

// Allowance returns how long a transfer may have taken when it has moved a number of bytes.
func Allowance(bytes int64) time.Duration {
	return Grace + time.Duration(bytes)*(time.Second/Floor)
}
