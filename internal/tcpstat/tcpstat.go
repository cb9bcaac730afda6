// Package tcpstat asks the kernel how far the bytes of a TCP connection have got.
//
// Reads and writes do not show that. A send buffer takes a whole small upload at once, and wakes a blocked writer
// only when a third of it is free. TLS and gzip hold back what has arrived until a record or a block is complete.
package tcpstat

import (
	"net"
	"syscall"
	"time"
)

// SmallBytes is more than the pings and other control frames that a quiet HTTP/2 connection carries in a second.
const SmallBytes = 256

// Counts is the state of a connection at one moment.
type Counts struct {
	Received     int64 // bytes
	Acknowledged int64 // bytes that the other side has confirmed
	Queued       int64 // bytes that are written, but not confirmed

	// After a loss, the bytes stand still until the gap is filled, while these go on.
	PacketsReceived     uint32
	PacketsAcknowledged uint32

	RoundTrip        time.Duration // smoothed, with the queues of the link
	IsRetransmitting bool          // the other side has not confirmed a packet in time
}

// HasReceivedSince reports whether any data has arrived.
func (c Counts) HasReceivedSince(earlier Counts) bool {
	return c.Received != earlier.Received || c.PacketsReceived != earlier.PacketsReceived
}

// HasSentSince reports whether data that was waiting has advanced. It is not enough that something was confirmed,
// because the kernel of a frozen process confirms each new request at once.
func (c Counts) HasSentSince(earlier Counts) bool {
	hasAdvanced := c.Acknowledged != earlier.Acknowledged || c.PacketsAcknowledged != earlier.PacketsAcknowledged
	return earlier.Queued > SmallBytes && hasAdvanced
}

// Simulated is a connection without a kernel that keeps the same counts.
type Simulated interface{ Counts() Counts }

// Of returns the counts of a connection, below any TLS. It returns false if the system does not tell them.
func Of(conn net.Conn) (counts Counts, ok bool) {
	conn = lowest(conn)
	if simulated, ok := conn.(Simulated); ok {
		return simulated.Counts(), true
	}
	socket, isSocket := conn.(syscall.Conn)
	if !isSocket {
		return Counts{}, false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return Counts{}, false
	}
	var errAsking error
	err = raw.Control(func(fd uintptr) { counts, errAsking = ask(fd) })
	return counts, err == nil && errAsking == nil
}

// IsAvailable reports whether Of works for a connection. Only asking the system shows that.
func IsAvailable(conn net.Conn) bool {
	_, ok := Of(conn)
	return ok
}

// lowest returns the connection below all layers such as TLS.
func lowest(conn net.Conn) net.Conn {
	if layer, ok := conn.(interface{ NetConn() net.Conn }); ok {
		return lowest(layer.NetConn())
	}
	return conn
}
