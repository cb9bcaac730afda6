package p2p

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	identifypb "github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	"github.com/libp2p/go-msgio/pbio"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multistream"

	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	udpProbeInterval = 20 * time.Second // routers forget an idle UDP mapping after 30 s or more
	udpProbeTimeout  = 5 * time.Second
	// udpProbeDelay is the age that the connection to the probed peer must have. By then it carries
	// streams, so the peer does not choose the probe's connection for new ones.
	udpProbeDelay   = time.Second
	maxIdentifySize = 8 << 10 // bytes, as in libp2p
)

// udpProber learns the public address to which a NAT maps this node's QUIC port. Many NATs allow
// hole punching only over UDP, but a node whose connections all use TCP is never told that address.
// So the prober opens a short QUIC connection to a public peer and asks which address the peer sees.
type udpProber struct {
	n       *Network
	mapping atomic.Pointer[ma.Multiaddr] // the latest answer; nil before the first
	running sync.WaitGroup
	started time.Time // of the latest probe; owned by the caller of startIfDue
}

// startIfDue starts a probe in the background. A node behind a NAT probes once when it has a public
// peer, and again only while it tries to replace a relayed connection.
func (p *udpProber) startIfDue(ctx context.Context) {
	if time.Since(p.started) < udpProbeInterval {
		return
	}
	conns := p.n.host.Network().Conns()
	if !p.started.IsZero() && !slices.ContainsFunc(conns, awaitsPunch) {
		return
	}
	conn, addr := p.chooseTarget(conns)
	if conn == nil || !p.listensBehindNAT() {
		return
	}
	p.started = time.Now()
	p.running.Go(func() {
		if !waits.Sleep(ctx, udpProbeDelay-time.Since(conn.Stat().Opened)) {
			return
		}
		observed, err := askObservedAddr(ctx, p.n.host.Network(), conn.RemotePeer(), addr)
		p.n.log.Debug("asked a peer for this node's public UDP address", "peer", conn.RemotePeer(), "addr", observed, "error", err)
		if err == nil {
			p.mapping.Store(&observed)
			p.n.notify()
		}
	})
}

// awaitsPunch reports whether a connection is relayed and will get another hole punch.
func awaitsPunch(c network.Conn) bool {
	const lastPunch = punchInterval << (maxPunches - 1) // or up to one interval later; see punchDue
	return overRelay(c) && time.Since(c.Stat().Opened) < lastPunch+punchInterval
}

func (p *udpProber) listensBehindNAT() bool {
	own, err := p.n.host.Network().InterfaceListenAddresses()
	return err == nil && slices.ContainsFunc(own, isDirectQUIC) && !slices.ContainsFunc(own, isPublicIPv4)
}

// chooseTarget returns the connection to a random public peer of this chain, and that peer's QUIC
// address, or nil. The address has the IP address of the connection, so a peer cannot direct the
// probe at a third party.
func (p *udpProber) chooseTarget(conns []network.Conn) (network.Conn, ma.Multiaddr) {
	for _, i := range rand.Perm(len(conns)) {
		c := conns[i]
		remote := c.RemoteMultiaddr()
		if !isDirectTCP(remote) || !isPublicIPv4(remote) || !p.n.isHandshaked(c.RemotePeer()) {
			continue
		}
		for _, a := range p.n.host.Peerstore().Addrs(c.RemotePeer()) {
			if isDirectQUIC(a) && a[:1].Equal(remote[:1]) {
				return c, a
			}
		}
	}
	return nil, nil
}

// askObservedAddr connects to a peer at a QUIC address and returns the address that the peer reports
// by libp2p's identify. It dials with the transport, because the swarm would return the existing connection.
func askObservedAddr(ctx context.Context, swarm network.Network, id peer.ID, addr ma.Multiaddr) (ma.Multiaddr, error) {
	ctx, cancel := context.WithTimeout(ctx, udpProbeTimeout)
	defer cancel()
	transports, ok := swarm.(interface {
		TransportForDialing(ma.Multiaddr) transport.Transport
	})
	if !ok || transports.TransportForDialing(addr) == nil {
		return nil, errors.New("this host cannot dial QUIC")
	}
	conn, err := transports.TransportForDialing(addr).Dial(ctx, addr, id)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stream, err := conn.OpenStream(ctx)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = stream.Reset() })
	defer stop()
	if err := multistream.SelectProtoOrFail(identify.ID, stream); err != nil {
		return nil, err
	}
	var answer identifypb.Identify
	if err := pbio.NewDelimitedReader(stream, maxIdentifySize).ReadMsg(&answer); err != nil {
		return nil, err
	}
	observed, err := ma.NewMultiaddrBytes(answer.GetObservedAddr())
	sameProtocol := func(a, b ma.Component) bool { return a.Code() == b.Code() }
	if err != nil || !slices.EqualFunc(observed, conn.RemoteMultiaddr(), sameProtocol) { // other peers will dial it
		return nil, fmt.Errorf("the peer reports %.100q, which cannot be an address of this connection", observed)
	}
	return observed, nil
}
