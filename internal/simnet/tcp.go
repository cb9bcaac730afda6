package simnet

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"
)

const (
	chunkBytes   = 16 << 10          // largest unit of sending
	firstWindow  = 10 * segmentBytes // RFC 6928
	maxWindow    = 4 << 20
	minTimeout   = 200 * time.Millisecond
	maxTimeout   = time.Minute
	sendBuffer   = 64 << 10 // small writes that the socket accepts beyond the window
	socketBuffer = slot     // how far the writer may be ahead of the link
	// queueTime is how much a downlink's router holds. A connection that finds that queue full sends one chunk at a
	// time, so the connections share the link evenly. On a slow link, a chunk is what passes in chunkTime.
	queueTime = 500 * time.Millisecond
	chunkTime = 50 * time.Millisecond

	// smallWrite is the size of writes that never block. libp2p writes the last bytes of
	// a connection while it holds locks that others wait for. In a synctest bubble, time
	// stands still while a goroutine waits for a lock, so such a write must not sleep.
	smallWrite = 1024
)

// conn is one end of a TCP connection. It implements net.Conn.
type conn struct {
	net     *Network
	machine *Machine
	addr    *net.TCPAddr
	remote  *conn // the other end

	writing            chan struct{} // held by Write; waiting for a mutex would stop virtual time
	readable, writable chan struct{} // each holds one notification
	readTimer          *time.Timer   // fires when Read has to look again; set under net.mu
	done               chan struct{} // closed by Close

	// All guarded by net.mu.
	in            []delivery // in transit, or waiting to be read
	out           sendWindow
	lost          [][]byte    // chunks to send again
	retry         *time.Timer // sends them
	closed        bool
	forgotten     bool      // by a router on the way
	resetAt       time.Time // from when on Read and Write fail, or zero
	readDeadline  time.Time
	writeDeadline time.Time
}

// delivery is data that arrives at a known time. Without data, it is the end of the stream.
type delivery struct {
	data []byte
	at   time.Time
}

// newConn opens one end of a connection. The caller holds net.mu.
func (m *Machine) newConn(port uint16, to *Machine) *conn {
	c := &conn{
		net: m.net, machine: m, addr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(m.addr, port)),
		writing: make(chan struct{}, 1), done: make(chan struct{}),
		readable: make(chan struct{}, 1), writable: make(chan struct{}, 1), readTimer: time.NewTimer(0),
		out: sendWindow{latency: m.net.latency(m, to), size: firstWindow, threshold: maxWindow},
	}
	m.conns[c] = struct{}{}
	return c
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	for {
		n, err := c.tryRead(b)
		if n > 0 {
			return n, nil // as with a socket, EOF comes with the next call
		}
		if err != nil || len(b) == 0 {
			return 0, err
		}
		select {
		case <-c.readTimer.C:
		case <-c.readable:
		}
	}
}

// tryRead reads data that has arrived. If there is none, it sets the timer for the next try.
func (c *conn) tryRead(b []byte) (n int, err error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	now := time.Now()
	if err := c.check(now, c.readDeadline); err != nil {
		return 0, err
	}
	for n < len(b) && len(c.in) > 0 && !c.in[0].at.After(now) {
		next := &c.in[0]
		if next.data == nil {
			return n, io.EOF
		}
		copied := copy(b[n:], next.data)
		n += copied
		if next.data = next.data[copied:]; len(next.data) == 0 {
			if next.data = nil; len(c.in) == 1 {
				c.in = c.in[:0] // keeps the memory
			} else {
				c.in = c.in[1:]
			}
		}
	}
	if n == 0 {
		c.scheduleRead()
	}
	return n, nil
}

// scheduleRead wakes Read when data arrives or reading fails, and not before. The caller holds net.mu.
func (c *conn) scheduleRead() {
	at := earliest(c.readDeadline, c.resetAt)
	if len(c.in) > 0 {
		at = earliest(at, c.in[0].at)
	}
	switch wait := time.Until(at); {
	case c.closed, !at.IsZero() && wait <= 0:
		notify(c.readable) // in a synctest bubble, no timer fires while a goroutine waits for a lock
	case !at.IsZero():
		c.readTimer.Reset(wait)
	}
}

// Write implements net.Conn. It returns when the last byte has left the machine, or will
// leave within the time of a socket buffer.
func (c *conn) Write(b []byte) (n int, err error) {
	c.writing <- struct{}{}
	defer func() { <-c.writing }()
	for n < len(b) {
		sent, again, err := c.tryWrite(b[n:min(len(b), n+chunkBytes)])
		n += sent
		if err != nil {
			return n, err
		}
		if sent == 0 {
			c.wait(again, c.writable)
		} else if len(b) > smallWrite && again.After(time.Now()) {
			c.wait(again, nil)
		}
	}
	return n, nil
}

// tryWrite sends as much of a chunk as the window allows, and returns when to continue, or
// zero to wait for a notification.
func (c *conn) tryWrite(b []byte) (sent int, again time.Time, err error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	now := time.Now()
	if err := c.check(now, c.writeDeadline); err != nil {
		return 0, again, err
	}
	slowest := min(c.machine.up.perSecond, c.remote.machine.down.perSecond)
	count, again := c.out.allowed(now, min(len(b), max(int(slowest*chunkTime.Seconds()), segmentBytes)))
	if count == 0 {
		return 0, earliest(again, c.resetAt, c.writeDeadline), nil
	}
	c.out.unacked += count
	return count, c.send(now, slices.Clone(b[:count])).Add(-socketBuffer), nil
}

// send sends a chunk and returns when it has left the machine and has room in the receiver's queue. It keeps data. The caller holds
// net.mu.
func (c *conn) send(now time.Time, data []byte) (left time.Time) {
	c.out.lastSent = now
	switch reachable := c.hasPath(); {
	case reachable && c.remote.closed:
		c.reset(now.Add(2 * c.out.latency))
		return now
	case !reachable || len(c.lost) > 0:
		if c.lost = append(c.lost, data); len(c.lost) == 1 {
			c.resendAfter(c.out.firstTimeout())
		}
		return now
	}
	wire := wireBytes(len(data))
	left = c.machine.up.send(now, wire)
	arrives := c.remote.machine.down.receive(now, left.Add(c.out.latency), wire)
	if queued := arrives.Add(-c.out.latency - queueTime); queued.After(left) {
		left = queued
	}
	if c.net.losesSegment(len(data)) {
		arrives = arrives.Add(c.out.afterLoss())
	}
	c.out.flights = append(c.out.flights, flight{len(data), arrives.Add(c.out.latency)})
	c.remote.deliver(data, arrives)
	return left
}

// hasPath reports whether packets pass between the two ends. The caller holds net.mu.
func (c *conn) hasPath() bool {
	return !c.forgotten && connected(c.machine, c.remote.machine) && c.remote.addr.AddrPort().Addr() == c.remote.machine.addr
}

// resendAfter sends data that was lost in a partition again, after doubling timeouts. The caller
// holds net.mu.
func (c *conn) resendAfter(timeout time.Duration) {
	c.retry = time.AfterFunc(timeout, func() {
		c.net.mu.Lock()
		defer c.net.mu.Unlock()
		now, lost := time.Now(), c.lost
		if c.check(now, time.Time{}) != nil {
			return
		}
		if !c.hasPath() {
			c.resendAfter(min(2*timeout, maxTimeout))
			return
		}
		c.lost = nil
		c.out.size, c.out.threshold = firstWindow, max(c.out.size/2, firstWindow)
		for _, data := range lost {
			c.send(now, data)
		}
		notify(c.writable)
	})
}

// deliver queues data for Read, which keeps the order of sending. The caller holds net.mu.
func (c *conn) deliver(data []byte, at time.Time) {
	if c.in = append(c.in, delivery{data, at}); len(c.in) == 1 {
		c.scheduleRead()
	}
}

// reset makes reads and writes fail from this time on. The caller holds net.mu.
func (c *conn) reset(at time.Time) {
	c.resetAt = earliest(c.resetAt, at)
	c.scheduleRead()
	notify(c.writable)
}

// check returns why a read or write fails now, or nil. The caller holds net.mu.
func (c *conn) check(now, deadline time.Time) error {
	switch {
	case c.closed:
		return net.ErrClosed
	case !c.resetAt.IsZero() && !now.Before(c.resetAt):
		return syscall.ECONNRESET
	case !deadline.IsZero() && !now.Before(deadline):
		return os.ErrDeadlineExceeded
	}
	return nil
}

// wait waits until a time or a notification. A zero time means no limit.
func (c *conn) wait(until time.Time, notified <-chan struct{}) {
	var due <-chan time.Time
	if !until.IsZero() {
		timer := time.NewTimer(time.Until(until))
		defer timer.Stop()
		due = timer.C
	}
	select {
	case <-due:
	case <-notified:
	case <-c.done:
	}
}

// Close implements net.Conn. Like libp2p's TCP with a linger of 0, it waits for nothing.
// The other end sees the close after the data in transit or, if that is lost, when it
// sends.
func (c *conn) Close() error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if !c.closed {
		c.closeLocked()
	}
	return nil
}

func (c *conn) closeLocked() {
	if now := time.Now(); len(c.lost) > 0 {
		c.retry.Stop()
	} else if c.hasPath() && c.check(now, time.Time{}) == nil {
		c.remote.deliver(nil, now.Add(c.out.latency))
	}
	c.closed, c.in, c.lost = true, nil, nil
	close(c.done)
	c.scheduleRead()
	delete(c.machine.conns, c)
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return c.addr }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote.addr }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.readDeadline = t
	c.scheduleRead()
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	c.writeDeadline = t
	notify(c.writable)
	return nil
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// earliest returns the earliest non-zero time, or zero.
func earliest(times ...time.Time) time.Time {
	var first time.Time
	for _, t := range times {
		if first.IsZero() || !t.IsZero() && t.Before(first) {
			first = t
		}
	}
	return first
}

// sendWindow is TCP's sliding window, with slow start, congestion avoidance, and restart after
// idling.
type sendWindow struct {
	latency   time.Duration
	flights   []flight // not yet acknowledged, in the order of sending
	unacked   int      // bytes
	size      int      // bytes
	threshold int      // size at which slow start ends
	lastSent  time.Time
}

// flight is a number of bytes whose acknowledgement arrives at a known time.
type flight struct {
	bytes int
	acked time.Time
}

// acknowledge processes the acknowledgements that have arrived, which open the window.
func (w *sendWindow) acknowledge(now time.Time) {
	n := 0
	for ; n < len(w.flights) && !w.flights[n].acked.After(now); n++ {
		bytes := w.flights[n].bytes
		w.unacked -= bytes
		if w.size < w.threshold {
			w.size += bytes
		} else {
			w.size += bytes * segmentBytes / w.size
		}
	}
	w.size = min(w.size, maxWindow)
	w.flights = append(w.flights[:0], w.flights[n:]...)
}

// allowed returns how many of these bytes may be sent now. If none, it returns when to try
// again, or zero to wait for a notification.
func (w *sendWindow) allowed(now time.Time, bytes int) (count int, again time.Time) {
	w.acknowledge(now)
	if w.unacked == 0 && !w.lastSent.IsZero() && now.Sub(w.lastSent) > w.firstTimeout() {
		w.size = min(w.size, firstWindow) // RFC 5681 §4.1
	}
	free := w.size - w.unacked
	switch {
	case free >= min(bytes, firstWindow/2): // avoids many small segments
		return min(bytes, free), time.Time{}
	case bytes <= smallWrite && free > -sendBuffer:
		return bytes, time.Time{}
	case len(w.flights) > 0:
		return 0, w.flights[0].acked
	}
	return 0, time.Time{}
}

func (w *sendWindow) firstTimeout() time.Duration { return minTimeout + 2*w.latency }

// afterLoss halves the window and returns the delay of a chunk that lost a segment: a
// round trip if later segments reveal the loss, else a timeout.
func (w *sendWindow) afterLoss() time.Duration {
	w.threshold = max(w.size/2, firstWindow)
	if w.unacked > 4*segmentBytes {
		w.size = w.threshold
		return 2 * w.latency
	}
	w.size = min(w.size, firstWindow)
	return w.firstTimeout()
}
