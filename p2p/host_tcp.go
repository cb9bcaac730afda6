package p2p

import (
	"context"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/libp2p/go-libp2p/p2p/transport/tcpreuse"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// tcpTransport is libp2p's transport, but it dials private addresses from an ephemeral port.
//
// libp2p dials from the listening port, which hole punching needs. Two nodes that find each other
// by mDNS dial at the same moment, so their SYNs may cross and form a single connection on which
// both act as the client. That handshake fails, and the nodes would stay connected over QUIC.
type tcpTransport struct {
	*tcp.TcpTransport
	ephemeral *tcp.TcpTransport
}

var _ transport.DialUpdater = tcpTransport{}

func newTCP(u transport.Upgrader, limits network.ResourceManager, shared *tcpreuse.ConnMgr) (tcpTransport, error) {
	listening, err := tcp.NewTCPTransport(u, limits, shared)
	if err != nil {
		return tcpTransport{}, err
	}
	ephemeral, err := tcp.NewTCPTransport(u, limits, nil, tcp.DisableReuseport())
	return tcpTransport{listening, ephemeral}, err
}

// Dial implements transport.Transport.
func (t tcpTransport) Dial(ctx context.Context, to ma.Multiaddr, id peer.ID) (transport.CapableConn, error) {
	return t.DialWithUpdates(ctx, to, id, nil)
}

// DialWithUpdates implements transport.DialUpdater.
func (t tcpTransport) DialWithUpdates(ctx context.Context, to ma.Multiaddr, id peer.ID, updates chan<- transport.DialUpdate) (transport.CapableConn, error) {
	if manet.IsPrivateAddr(to) {
		return t.ephemeral.DialWithUpdates(ctx, to, id, updates)
	}
	return t.TcpTransport.DialWithUpdates(ctx, to, id, updates)
}
