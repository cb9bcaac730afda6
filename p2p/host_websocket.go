package p2p

import (
	"context"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/transport/tcpreuse"
	"github.com/libp2p/go-libp2p/p2p/transport/websocket"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/wsproxy"
)

// webSocket is libp2p's transport, but it sends the name of an address as the Host header also
// without TLS. A proxy chooses the site by that header.
type webSocket struct {
	*websocket.WebsocketTransport
	proxied *proxyDialer // a pointer, because libp2p uses transports as keys of a map
}

var _ transport.SkipResolver = webSocket{}

func newWebSocket(u transport.Upgrader, limits network.ResourceManager, shared *tcpreuse.ConnMgr) (webSocket, error) {
	t, err := websocket.New(u, limits, shared)
	return webSocket{t, &proxyDialer{u, limits}}, err
}

// SkipResolve keeps libp2p from replacing the name by an IP address. With TLS, libp2p keeps the name itself,
// but still looks it up, which is the job of a forward proxy if there is one.
func (webSocket) SkipResolve(_ context.Context, a ma.Multiaddr) bool {
	return has(a, ma.P_DNS, ma.P_DNS4, ma.P_DNS6) && (!has(a, ma.P_TLS, ma.P_WSS) || wsproxy.For(a) != nil)
}
