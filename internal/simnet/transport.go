package simnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// tcpTransport is a libp2p transport over simulated TCP. Encryption and multiplexing are
// libp2p's own.
type tcpTransport struct {
	machine  *Machine
	upgrader transport.Upgrader
	rcmgr    network.ResourceManager
}

// HostOptions returns the options that put a libp2p host on this machine.
func (m *Machine) HostOptions() []libp2p.Option {
	return []libp2p.Option{
		libp2p.NoTransports,
		libp2p.Transport(func(u transport.Upgrader, r network.ResourceManager) *tcpTransport { return &tcpTransport{m, u, r} }),
		libp2p.DisableIdentifyAddressDiscovery(), // it would stop virtual time
	}
}

// CanDial implements transport.Transport. It accepts /ip4/…/tcp/… only.
func (t *tcpTransport) CanDial(a ma.Multiaddr) bool {
	_, err := tcpAddr(a)
	return err == nil
}

// Protocols implements transport.Transport.
func (t *tcpTransport) Protocols() []int { return []int{ma.P_TCP} }

// Proxy implements transport.Transport.
func (t *tcpTransport) Proxy() bool { return false }

func tcpAddr(a ma.Multiaddr) (netip.AddrPort, error) {
	if na, err := manet.ToNetAddr(a); err == nil && len(a) == 2 {
		if tcp, ok := na.(*net.TCPAddr); ok && tcp.IP.To4() != nil {
			at := tcp.AddrPort()
			return netip.AddrPortFrom(at.Addr().Unmap(), at.Port()), nil
		}
	}
	return netip.AddrPort{}, fmt.Errorf("address %s: want /ip4/…/tcp/…", a)
}

// Dial implements transport.Transport.
func (t *tcpTransport) Dial(ctx context.Context, a ma.Multiaddr, id peer.ID) (_ transport.CapableConn, err error) {
	scope, err := t.rcmgr.OpenConnection(network.DirOutbound, true, a)
	if err != nil {
		return nil, fmt.Errorf("open connection: %w", err)
	}
	defer func() {
		if err != nil {
			scope.Done()
		}
	}()
	if err := scope.SetPeer(id); err != nil {
		return nil, fmt.Errorf("set peer: %w", err)
	}
	to, err := tcpAddr(a)
	if err != nil {
		return nil, err
	}
	raw, err := t.machine.Dial(ctx, to)
	if err != nil {
		return nil, err
	}
	c, err := manet.WrapNetConn(raw)
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return t.upgrader.Upgrade(ctx, t, c, network.DirOutbound, id, scope)
}

// Listen implements transport.Transport. It accepts the machine's own address only.
func (t *tcpTransport) Listen(a ma.Multiaddr) (transport.Listener, error) {
	at, err := tcpAddr(a)
	if err != nil {
		return nil, err
	}
	if at.Addr() != t.machine.addr || at.Port() == 0 {
		return nil, fmt.Errorf("listen on %s: want a port of %s", a, t.machine.addr)
	}
	raw, err := t.machine.Listen(at.Port())
	if err != nil {
		return nil, err
	}
	l, err := manet.WrapNetListener(raw)
	if err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return t.upgrader.UpgradeGatedMaListener(t, t.upgrader.GateMaListener(l)), nil
}

const (
	firstPort   = 32768 // first source port of dialled connections
	backlog     = 128   // connections that wait for Accept
	synRetry    = time.Second
	dialTimeout = 5 * time.Second // as in libp2p's TCP transport
)

// listener is a listening port. It implements net.Listener.
type listener struct {
	at       netip.AddrPort
	machine  *Machine
	incoming chan *conn
	done     chan struct{}
	once     sync.Once
}

// Listen opens a port of a machine.
func (m *Machine) Listen(port uint16) (*listener, error) {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	at := netip.AddrPortFrom(m.addr, port)
	if _, taken := m.listeners[port]; taken {
		return nil, opError("listen", at, syscall.EADDRINUSE)
	}
	l := &listener{at: at, machine: m, incoming: make(chan *conn, backlog), done: make(chan struct{})}
	m.listeners[port] = l
	return l, nil
}

func opError(op string, at netip.AddrPort, err error) error {
	return &net.OpError{Op: op, Net: "tcp", Addr: net.TCPAddrFromAddrPort(at), Err: err}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

// Close implements net.Listener.
func (l *listener) Close() error {
	l.once.Do(func() { close(l.done) })
	l.machine.net.mu.Lock()
	defer l.machine.net.mu.Unlock()
	if l.machine.listeners[l.at.Port()] == l {
		delete(l.machine.listeners, l.at.Port())
	}
	return nil
}

// Dial connects a machine to a port. That takes a round trip, and longer if packets are
// lost.
func (m *Machine) Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, dialTimeout, syscall.ETIMEDOUT)
	defer cancel()
	for retry := synRetry; ; retry *= 2 {
		wait, lost, err := m.sendSYN(to)
		if err != nil {
			return nil, opError("dial", to, err)
		}
		if lost {
			wait = retry
		}
		if !waits.Sleep(ctx, wait) {
			return nil, opError("dial", to, context.Cause(ctx))
		}
		if !lost {
			return m.connect(to)
		}
	}
}

// sendSYN returns how long a handshake takes, and whether it is lost.
func (m *Machine) sendSYN(to netip.AddrPort) (roundTrip time.Duration, lost bool, err error) {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	far := m.net.machines[to.Addr()]
	switch {
	case far == nil:
		return 0, false, syscall.EHOSTUNREACH
	case m.off:
		return 0, false, syscall.ENETDOWN
	}
	return 2 * m.net.latency(m, far), far.off || m.net.losesSegment(2*segmentBytes), nil
}

// connect creates the connection. It fails if nothing listens, or in a partition.
func (m *Machine) connect(to netip.AddrPort) (net.Conn, error) {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	far := m.net.machines[to.Addr()]
	if far == nil || !connected(m, far) { // The machine may have moved during the handshake.
		return nil, opError("dial", to, syscall.EHOSTUNREACH)
	}
	l := far.listeners[to.Port()]
	if l == nil || len(l.incoming) == backlog {
		return nil, opError("dial", to, syscall.ECONNREFUSED)
	}
	m.port = max(m.port+1, firstPort)
	dialled, accepted := m.newConn(m.port, far), far.newConn(to.Port(), m)
	dialled.remote, accepted.remote = accepted, dialled
	l.incoming <- accepted
	return dialled, nil
}
