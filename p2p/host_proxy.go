package p2p

import (
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/transport/websocket"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/wsproxy"
)

// Dial names the forward proxy in its errors, if there is one. Such an error hides the type of its cause,
// because a refused connection or an unknown name is then the proxy's and not the peer's.
func (w webSocket) Dial(ctx context.Context, to ma.Multiaddr, id peer.ID) (transport.CapableConn, error) {
	proxy := wsproxy.For(to)
	if proxy == nil {
		return w.WebsocketTransport.Dial(ctx, to, id)
	}
	conn, err := w.proxied.dial(ctx, to, id)
	switch {
	case err == nil:
		return proxiedConn{conn, to}, nil
	case errors.Is(err, context.Canceled), errors.As(err, new(sec.ErrPeerIDMismatch)):
		return nil, err
	}
	return nil, fmt.Errorf("through the proxy %s of %s: %s", proxy.Host, wsproxy.Variable(to), err.Error())
}

// proxyDialer dials WebSocket addresses for which there is a forward proxy.
type proxyDialer struct {
	upgrader transport.Upgrader
	limits   network.ResourceManager
}

// dial survives a proxy that refuses with a status code alone, on which gorilla/websocket
// 1.5.3 panics. libp2p does not release the connection's resources then.
func (d *proxyDialer) dial(ctx context.Context, to ma.Multiaddr, id peer.ID) (conn transport.CapableConn, err error) {
	scope, err := d.limits.OpenConnection(network.DirOutbound, true, to)
	if err != nil {
		return nil, err
	}
	defer func() {
		if recover() != nil {
			err = errors.New("it refuses with a malformed response")
		}
		if err != nil {
			scope.Done()
		}
	}()
	dialer, err := websocket.New(d.upgrader, reserved{d.limits, scope}, nil)
	if err != nil {
		return nil, err
	}
	return dialer.Dial(ctx, to, id)
}

// reserved hands out the resources that have already been reserved for one connection.
type reserved struct {
	network.ResourceManager
	scope network.ConnManagementScope
}

func (r reserved) OpenConnection(network.Direction, bool, ma.Multiaddr) (network.ConnManagementScope, error) {
	return r.scope, nil
}

// proxiedConn has the dialled address in place of the proxy's. Otherwise the node would remember the
// proxy as the peer, and trust the peer like a neighbour on its LAN or its own machine.
type proxiedConn struct {
	transport.CapableConn
	remote ma.Multiaddr
}

func (c proxiedConn) RemoteMultiaddr() ma.Multiaddr { return c.remote }
