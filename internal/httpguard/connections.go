package httpguard

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/internal/tcpstat"
)

// maxConnections bounds the memory of connections, however many files the process may open.
const maxConnections = 4096

// ConnectionLimit returns how many connections the API keeps open. Of 1,024 files it takes 384. That
// leaves 256 for the store, 256 for peers, and 128 for everything else.
func ConnectionLimit() int { return int(max(1, min(openFileLimit()/8*3, maxConnections))) }

// connState is what a connection does. If the API is full, it closes those of the first state first.
type connState int

const (
	connIdle   connState = iota // between two requests
	connNew                     // before the header of its first request is complete
	connActive                  // in a request or stream
	connAdmin                   // in a request that has shown the token; never closed
)

// closableAfter is how long a connection stays in a state before it may be closed for another one.
// So under a load of short requests, new clients wait and no request is cut off.
var closableAfter = [connAdmin]time.Duration{connIdle: 100 * time.Millisecond, connNew: 500 * time.Millisecond, connActive: time.Second}

type connection struct {
	from     netip.Addr // as in ClientAddr
	state    connState
	since    time.Time // of the state
	hijacked bool      // net/http reports no more about it
}

// connections is a listener that limits the open connections of an http.Server. No address has a
// limit of its own, because it may be a proxy's. The address with the most loses one first.
type connections struct {
	net.Listener
	limit func() int
	log   *slog.Logger
	warn  rate.Sometimes
	left  chan struct{} // holds one: a connection has ended

	mu     sync.Mutex // guards all below
	open   map[net.Conn]*connection
	counts map[netip.Addr]int
	closed bool

	lastLimit int // when the last connection came, because to read it takes a system call
}

// LimitConnections returns the listener that server has to serve. It sets the server's hooks.
// Connections take at most three eighths of the files that the process may open.
func LimitConnections(server *http.Server, l net.Listener, log *slog.Logger) net.Listener {
	return limitConnections(server, l, ConnectionLimit, log)
}

// LimitConnectionsTo is LimitConnections for a server that has memory for only so many connections.
func LimitConnectionsTo(server *http.Server, l net.Listener, most int, log *slog.Logger) net.Listener {
	return limitConnections(server, l, func() int { return min(ConnectionLimit(), most) }, log)
}

func limitConnections(server *http.Server, l net.Listener, limit func() int, log *slog.Logger) net.Listener {
	c := &connections{
		Listener: l, limit: limit, log: log, warn: rate.Sometimes{Interval: time.Minute}, left: make(chan struct{}, 1),
		open: map[net.Conn]*connection{}, counts: map[netip.Addr]int{},
	}
	handler := server.Handler
	server.ConnState = c.setState
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		hasCounts := sync.OnceValue(func() bool { return tcpstat.IsAvailable(conn) })
		return context.WithValue(ctx, connKey{}, requestConn{c, conn, hasCounts})
	}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer c.update(r.Context().Value(connKey{}).(requestConn).conn, c.endHijacked)
		if c.full() && r.Header.Get("Upgrade") == "" {
			w.Header().Set("Connection", "close") // so that busy clients take turns
		}
		handler.ServeHTTP(w, r)
	})
	return c
}

// connKey is the key of a requestConn in the context of a request.
type connKey struct{}

type requestConn struct {
	all       *connections
	conn      net.Conn
	hasCounts func() bool // asks the kernel only for the first request, because that costs a tenth of a small one
}

// KeepOpen protects the connection of a request until it is answered.
func KeepOpen(r *http.Request) {
	if rc, ok := r.Context().Value(connKey{}).(requestConn); ok {
		rc.all.update(rc.conn, func(_ net.Conn, info *connection) { info.state = connAdmin })
	}
}

// Accept returns the next connection once there is room for it. Further clients wait in the
// kernel's queue meanwhile, where they take no file.
func (c *connections) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err != nil {
		return nil, err
	}
	for {
		victim, admitted, err := c.admit(conn)
		switch {
		case err != nil:
			_ = conn.Close()
			return nil, err
		case admitted:
			return conn, nil
		case victim != nil:
			_ = victim.Close() // its client may connect again
			continue
		}
		select {
		case <-c.left:
		case <-time.After(closableAfter[connIdle] / 4):
		}
	}
}

// Close also ends an Accept that waits for room.
func (c *connections) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	return c.Listener.Close()
}

// admit adds a connection if there is room. Otherwise it removes the one that has to be closed, if any may.
func (c *connections) admit(conn net.Conn) (victim net.Conn, admitted bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	limit := c.limit()
	c.lastLimit = limit
	if c.closed {
		return nil, false, net.ErrClosed
	}
	if len(c.open) < limit {
		from := ClientAddr(conn.RemoteAddr().String())
		c.open[conn] = &connection{from: from, state: connNew, since: time.Now()}
		c.counts[from]++
		return nil, true, nil
	}
	c.warn.Do(func() {
		c.log.Warn("the API has too many connections, and closes some", "limit", limit, "hint", "raise the limit of open files (ulimit -n), or limit clients at a proxy")
	})
	if victim = c.leastUseful(time.Now()); victim != nil {
		c.remove(victim)
	}
	return victim, false, nil
}

// leastUseful returns the connection to close, or nil if it is too early for each. A request is cut off
// only if nearly all connections have one: otherwise an unused one is due soon. The caller holds mu.
func (c *connections) leastUseful(now time.Time) (victim net.Conn) {
	var worst *connection
	unused := 0
	for conn, info := range c.open {
		if info.state < connActive {
			unused++
		}
		if info.state == connAdmin || now.Sub(info.since) < closableAfter[info.state] {
			continue
		}
		if worst == nil || c.before(info, worst) {
			victim, worst = conn, info
		}
	}
	if worst != nil && worst.state == connActive && unused > len(c.open)/8 {
		return nil
	}
	return victim
}

// before reports whether a is closed before b. The caller holds mu.
func (c *connections) before(a, b *connection) bool {
	switch {
	case a.state != b.state:
		return a.state < b.state
	case c.counts[a.from] != c.counts[b.from]:
		return c.counts[a.from] > c.counts[b.from]
	}
	return a.since.Before(b.since)
}

func (c *connections) full() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open) >= c.lastLimit
}

// setState is the ConnState of the server.
func (c *connections) setState(conn net.Conn, state http.ConnState) {
	c.update(conn, func(conn net.Conn, info *connection) {
		switch state {
		case http.StateActive:
			info.state, info.since = connActive, time.Now()
		case http.StateIdle:
			info.state, info.since = connIdle, time.Now()
		case http.StateHijacked:
			info.hijacked = true
		case http.StateClosed:
			c.remove(conn)
		}
	})
}

// endHijacked removes a WebSocket, which ends with its handler. The caller holds mu.
func (c *connections) endHijacked(conn net.Conn, info *connection) {
	if info.hijacked {
		c.remove(conn)
	}
}

// update calls change with mu held, unless the connection has been removed.
func (c *connections) update(conn net.Conn, change func(net.Conn, *connection)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if info := c.open[conn]; info != nil {
		change(conn, info)
	}
}

// remove frees the place of a connection. The caller holds mu.
func (c *connections) remove(conn net.Conn) {
	from := c.open[conn].from
	delete(c.open, conn)
	c.counts[from]--
	if c.counts[from] == 0 {
		delete(c.counts, from)
	}
	select {
	case c.left <- struct{}{}:
	default:
	}
}

// ClientAddr returns the address in host:port, or zero. One machine has any number of IPv6
// addresses, so they count by their network of 64 bits.
func ClientAddr(hostport string) netip.Addr {
	from, err := netip.ParseAddrPort(hostport)
	if err != nil {
		return netip.Addr{}
	}
	ip := from.Addr().Unmap().WithZone("")
	if ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().Addr()
	}
	return ip
}
