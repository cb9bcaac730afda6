// Package slowlink is a slow link in memory, for tests of HTTP clients and servers in the virtual time of testing/synctest.
package slowlink

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/tcpstat"
)

const packetBytes = 500

// Config describes a link.
type Config struct {
	Rate      int           // bytes a second in each direction, for all connections together
	Buffer    int           // bytes that each sender may write ahead; they all wait in one queue
	RoundTrip time.Duration // that the counts report
	HasCounts bool          // the connections tell their counts, as those of Linux do
}

// Link is a net.Listener at the far end of a link.
type Link struct {
	cfg      Config
	accepted chan net.Conn
	closed   chan struct{}
	close    func()

	mu        sync.Mutex   // guards the following
	busyUntil [2]time.Time // by direction
	ends      []*end
}

// New returns a link, which the caller has to close.
func New(cfg Config) *Link {
	l := &Link{cfg: cfg, accepted: make(chan net.Conn), closed: make(chan struct{})}
	l.close = sync.OnceFunc(func() { close(l.closed) })
	return l
}

// end is one end of a connection.
type end struct {
	net.Conn
	inner net.Conn // what the link reads and writes

	written, acknowledged, received atomic.Int64
	isForgotten                     atomic.Bool
}

type countedEnd struct {
	*end
	roundTrip time.Duration
}

var _ tcpstat.Simulated = countedEnd{}

func (e countedEnd) Counts() tcpstat.Counts {
	acknowledged := e.acknowledged.Load()
	queued := e.written.Load() - acknowledged
	return tcpstat.Counts{
		Received: e.received.Load(), Acknowledged: acknowledged, Queued: queued,
		RoundTrip: e.roundTrip, IsRetransmitting: queued > 0 && e.isForgotten.Load(),
	}
}

// Dial connects to the listener, whatever the address is.
func (l *Link) Dial(context.Context, string, string) (net.Conn, error) {
	near := l.newEnd()
	far := l.newEnd()
	go l.carry(0, near, far)
	go l.carry(1, far, near)
	select {
	case l.accepted <- l.connOf(far):
		return l.connOf(near), nil
	case <-l.closed:
		_ = near.Close() // a pipe does not fail
		_ = far.Close()
		return nil, net.ErrClosed
	}
}

func (l *Link) newEnd() *end {
	e := &end{}
	e.Conn, e.inner = net.Pipe()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ends = append(l.ends, e)
	return e
}

func (l *Link) connOf(e *end) net.Conn {
	if l.cfg.HasCounts {
		return countedEnd{e, l.cfg.RoundTrip}
	}
	return e
}

type packet struct {
	data    []byte
	arrival time.Time
}

// carry passes on the bytes of one direction.
func (l *Link) carry(direction int, from, to *end) {
	queue := make(chan packet, l.cfg.Buffer/packetBytes)
	go func() {
		defer close(queue)
		for {
			data := make([]byte, packetBytes)
			n, err := from.inner.Read(data)
			if err != nil {
				return
			}
			from.written.Add(int64(n))
			if !from.isForgotten.Load() {
				queue <- packet{data[:n], l.schedule(direction, n)}
			}
		}
	}()
	defer to.inner.Close()
	for p := range queue {
		select {
		case <-time.After(time.Until(p.arrival)):
		case <-l.closed:
		}
		if n, err := to.inner.Write(p.data); err == nil {
			to.received.Add(int64(n))
			from.acknowledged.Add(int64(n))
		}
	}
}

func (l *Link) schedule(direction, bytes int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	wait := max(0, time.Until(l.busyUntil[direction])) + time.Duration(bytes)*time.Second/time.Duration(l.cfg.Rate)
	l.busyUntil[direction] = time.Now().Add(wait)
	return l.busyUntil[direction]
}

// Forget drops all further bytes of the open connections, as a firewall does that has forgotten them.
func (l *Link) Forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.ends {
		e.isForgotten.Store(true)
	}
}

// Accept implements net.Listener.
func (l *Link) Accept() (net.Conn, error) {
	select {
	case conn := <-l.accepted:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close also ends all connections.
func (l *Link) Close() error {
	l.close()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.ends {
		_ = e.inner.Close() // a pipe does not fail
	}
	return nil
}

// Addr implements net.Listener.
func (*Link) Addr() net.Addr { return &net.TCPAddr{} }
