package p2p

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/libp2p/go-libp2p/p2p/security/noise"
	quic "github.com/libp2p/go-libp2p/p2p/transport/quic"
	"github.com/libp2p/go-libp2p/p2p/transport/tcp"
	"github.com/libp2p/go-libp2p/p2p/transport/websocket"
	"github.com/libp2p/go-libp2p/x/rate"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

const (
	dialTimeout = 10 * time.Second
	// If there are more connections than defaultPeers, the least useful are closed until
	// three quarters are left. Those younger than connsGrace and protected ones stay.
	defaultPeers = 128
	connsGrace   = time.Minute
	// streamsPerPeer is how many streams a peer may have open at a time, of all protocols.
	// An honest peer has about a dozen.
	streamsPerPeer = 48
)

// HostConfig says what libp2p host to make.
type HostConfig struct {
	Key        crypto.PrivKey        // the node's identity
	Agent      string                // for libp2p's identify
	Announce   []ma.Multiaddr        // if any, peers see them instead of the addresses listened on
	Listen     []ma.Multiaddr        // the addresses for Listen: they decide which transports there are beside TCP
	Dial       []ma.Multiaddr        // addresses that will be dialled, for the same reason
	Reach      bool                  // use NAT traversal, and relay for others
	MaxPeers   int                   // connections above which the least useful are closed; 0 is 128
	Registerer prometheus.Registerer // for libp2p's metrics; nil is none
	OnRefused  func()                // called for each connection that the limits refuse, before its peer is known; may be nil
	Reputation *reputation.Tracker   // refuses banned peers; nil refuses nobody
	Admits     func(peer.ID) bool    // refuses other peers; needs Reputation; may be nil
	Options    []libp2p.Option       // override the others: simulations replace the network
}

// NewHost returns a host that does not listen yet: New adds the protocols first, then
// Listen opens the addresses. The caller closes the host.
func NewHost(cfg HostConfig) (host.Host, error) {
	opts := []libp2p.Option{
		libp2p.Identity(cfg.Key),
		libp2p.UserAgent(cfg.Agent),
		libp2p.NoListenAddrs,
		libp2p.WithDialTimeout(dialTimeout),
		libp2p.Ping(true),
		// Not TLS, whose certificates have dates: nodes whose clocks differ by more than an
		// hour could not connect, and so not find out why.
		libp2p.Security(noise.ID, noise.New),
		libp2p.NoTransports,
		libp2p.Transport(tcp.NewTCPTransport),
	}
	opts = append(opts, transports(slices.Concat(cfg.Listen, cfg.Dial))...)
	if cfg.Reach {
		opts = append(opts, reachOptions()...)
	} else {
		opts = append(opts, libp2p.DisableRelay())
	}
	if cfg.Registerer != nil {
		opts = append(opts, libp2p.PrometheusRegisterer(cfg.Registerer))
	} else {
		opts = append(opts, libp2p.DisableMetrics())
	}
	if len(cfg.Announce) > 0 {
		announce := cfg.Announce
		opts = append(opts, libp2p.AddrsFactory(func(own []ma.Multiaddr) []ma.Multiaddr {
			return slices.Concat(announce, ma.FilterAddrs(own, isRelayed))
		}))
	}
	if cfg.Reputation != nil {
		opts = append(opts, libp2p.ConnectionGater(gater{cfg.Reputation, cfg.Admits}))
	}
	opts = append(opts, cfg.Options...)
	h, err := libp2p.New(append(opts, managers(&cfg))...)
	if err != nil {
		return nil, fmt.Errorf("make libp2p host: %w", err)
	}
	return h, nil
}

// gater refuses banned peers, and those that admits does not accept.
type gater struct {
	*reputation.Tracker
	admits func(peer.ID) bool // may be nil
}

// InterceptPeerDial implements connmgr.ConnectionGater.
func (g gater) InterceptPeerDial(id peer.ID) bool {
	return (g.admits == nil || g.admits(id)) && g.Tracker.InterceptPeerDial(id)
}

// InterceptSecured implements connmgr.ConnectionGater. The peer has proved its id, and learns
// nothing else.
func (g gater) InterceptSecured(dir network.Direction, id peer.ID, addrs network.ConnMultiaddrs) bool {
	return (g.admits == nil || g.admits(id)) && g.Tracker.InterceptSecured(dir, id, addrs)
}

// transports returns the options for the transports beside TCP that addrs need.
func transports(addrs []ma.Multiaddr) []libp2p.Option {
	var ws, quicV1 bool
	for _, a := range addrs {
		ws = ws || has(a, ma.P_WS) || has(a, ma.P_WSS)
		quicV1 = quicV1 || has(a, ma.P_QUIC_V1)
	}
	var opts []libp2p.Option
	if ws {
		// One port may then serve both /tcp and /ws.
		opts = append(opts, libp2p.Transport(websocket.New), libp2p.ShareTCPListener())
	}
	if quicV1 {
		opts = append(opts, libp2p.Transport(quic.NewTransport))
	}
	return opts
}

func has(a ma.Multiaddr, protocol int) bool {
	_, err := a.ValueForProtocol(protocol)
	return err == nil
}

// managers adds the resource manager and the connection manager, unless Options contained
// others.
func managers(c *HostConfig) libp2p.Option {
	return func(cfg *libp2p.Config) error {
		maxPeers := cmp.Or(c.MaxPeers, defaultPeers)
		if cfg.ResourceManager == nil {
			m, err := newResourceManager(maxPeers, c.Registerer != nil)
			if err != nil {
				return err
			}
			cfg.ResourceManager = connectionLimits{m, c.OnRefused}
		}
		if cfg.ConnManager == nil {
			m, err := connmgr.NewConnManager(maxPeers*3/4, maxPeers, connmgr.WithGracePeriod(connsGrace))
			if err != nil {
				return fmt.Errorf("make connection manager: %w", err)
			}
			cfg.ConnManager = newPruner(m)
		}
		return nil
	}
}

// connectionLimits reports each inbound connection that the limits refuse. libp2p's metrics
// do not count those over the limits per address.
type connectionLimits struct {
	network.ResourceManager
	onRefused func() // may be nil
}

// overRelay is an address without limits. libp2p would count all relayed connections for the
// address of the relay, so nodes that have only one relay could not connect to more than seven.
var overRelay = ma.StringCast("/ip4/127.0.0.1/p2p-circuit")

// OpenConnection implements network.ResourceManager.
func (r connectionLimits) OpenConnection(dir network.Direction, usefd bool, from ma.Multiaddr) (network.ConnManagementScope, error) {
	if isRelayed(from) {
		from = overRelay
	}
	scope, err := r.ResourceManager.OpenConnection(dir, usefd, from)
	if err != nil && dir == network.DirInbound && r.onRefused != nil {
		r.onRefused()
	}
	return scope, err
}

// pruner is libp2p's connection manager. It also reports the peers that it disconnects:
// otherwise they would seem to have disconnected themselves.
type pruner struct {
	*connmgr.BasicConnMgr
	notifiee *network.NotifyBundle
	onPrune  atomic.Pointer[func(peer.ID)] // called before the connection is closed; may be nil
}

func newPruner(m *connmgr.BasicConnMgr) *pruner {
	p, inner := &pruner{BasicConnMgr: m}, m.Notifee()
	p.notifiee = &network.NotifyBundle{
		ConnectedF:    func(on network.Network, c network.Conn) { inner.Connected(on, prunedConn{c, p}) },
		DisconnectedF: func(on network.Network, c network.Conn) { inner.Disconnected(on, prunedConn{c, p}) },
	}
	return p
}

// Notifee implements connmgr.ConnManager.
func (p *pruner) Notifee() network.Notifiee { return p.notifiee }

// prunedConn is a connection as the manager sees it. It is comparable, because the manager
// uses it as a key.
type prunedConn struct {
	network.Conn
	by *pruner
}

// CloseWithError implements network.Conn.
func (c prunedConn) CloseWithError(code network.ConnErrorCode) error {
	if f := c.by.onPrune.Load(); f != nil && code == network.ConnGarbageCollected {
		(*f)(c.RemotePeer())
	}
	return c.Conn.CloseWithError(code)
}

// lanPrefixes are the address ranges in which many nodes may share an address (a lab, a
// Docker bridge, a test): loopback, private, link-local and shared (RFC 6598) ones.
// libp2p's limits per address do not apply there.
func lanPrefixes() (v4, v6 []netip.Prefix) {
	for _, s := range []string{"127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "169.254.0.0/16", "100.64.0.0/10"} {
		v4 = append(v4, netip.MustParsePrefix(s))
	}
	for _, s := range []string{"::1/128", "fc00::/7", "fe80::/10"} {
		v6 = append(v6, netip.MustParsePrefix(s))
	}
	return v4, v6
}

// newResourceManager returns libp2p's default limits, raised for maxPeers peers and for a
// LAN whose nodes start all at once. Limits per address do not apply to LANs. Elsewhere an
// address gets 8 connections, and 16 new ones at once, then one per 5 s.
func newResourceManager(maxPeers int, metrics bool) (network.ResourceManager, error) {
	limits := rcmgr.DefaultLimits
	libp2p.SetDefaultServiceLimits(&limits)
	for _, l := range []*rcmgr.BaseLimit{&limits.SystemBaseLimit, &limits.TransientBaseLimit} {
		l.ConnsInbound = max(l.ConnsInbound, 2*maxPeers)
		l.ConnsOutbound = max(l.ConnsOutbound, 2*maxPeers)
		l.Conns = max(l.Conns, 4*maxPeers)
		l.FD = max(l.FD, 4*maxPeers)
	}
	limitStreams(&limits, 2*maxPeers)
	v4, v6 := lanPrefixes()
	unlimited := func(defaults []rcmgr.NetworkPrefixLimit, lan []netip.Prefix) []rcmgr.NetworkPrefixLimit {
		all := slices.Clone(defaults)
		for _, p := range lan {
			all = append(all, rcmgr.NetworkPrefixLimit{Network: p, ConnCount: math.MaxInt})
		}
		return all
	}
	opts := []rcmgr.Option{
		rcmgr.WithNetworkPrefixLimit(unlimited(rcmgr.DefaultNetworkPrefixLimitV4, v4), unlimited(rcmgr.DefaultNetworkPrefixLimitV6, v6)),
		rcmgr.WithConnRateLimiters(connectionRates(append(v4, v6...))),
	}
	if metrics {
		reporter, err := rcmgr.NewStatsTraceReporter()
		if err != nil {
			return nil, fmt.Errorf("make metrics of resources: %w", err)
		}
		opts = append(opts, rcmgr.WithTraceReporter(reporter))
	}
	m, err := rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(limits.AutoScale()), opts...)
	if err != nil {
		return nil, fmt.Errorf("make resource manager: %w", err)
	}
	return m, nil
}

// limitStreams limits the streams that each peer may have open at a time. An honest peer
// has one exchange of statuses each way and slotsPerPeer requests; the rest is for streams
// that are just ending. The limits for all peers together allow the full share of this many
// peers. Otherwise a few identities could use them up and block a protocol for all.
func limitStreams(limits *rcmgr.ScalingLimitConfig, peers int) {
	const window = 256 << 10 // bytes that yamux reserves for each stream before it uses them
	limits.PeerBaseLimit.StreamsInbound = streamsPerPeer
	limits.PeerLimitIncrease.StreamsInbound = 0
	for _, l := range []*rcmgr.BaseLimit{&limits.SystemBaseLimit, &limits.TransientBaseLimit} {
		l.StreamsInbound = max(l.StreamsInbound, peers*streamsPerPeer)
		l.Streams = max(l.Streams, l.StreamsInbound+l.StreamsOutbound)
		l.Memory = max(l.Memory, int64(l.Streams)*window)
	}
	for id, perPeer := range map[protocol.ID]int{statusProtocol: 8, syncProtocol: 4 * slotsPerPeer, compressedProtocol: 4 * slotsPerPeer, transactionsProtocol: 8, finalityProtocol: 4 * slotsPerPeer} {
		base := func(streams int) rcmgr.BaseLimit {
			return rcmgr.BaseLimit{Streams: 2 * streams, StreamsInbound: streams, StreamsOutbound: streams, Memory: int64(2*streams) * window}
		}
		limits.AddProtocolLimit(id, base(peers*perPeer), rcmgr.BaseLimitIncrease{})
		limits.AddProtocolPeerLimit(id, base(perPeer), rcmgr.BaseLimitIncrease{})
	}
	// A relay needs two streams for each connection. Others may fill a quarter of a node's inbound
	// connections over relays, which have no limits per address.
	const circuits = maxReservations * maxCircuits / 2
	relaying := rcmgr.BaseLimit{Streams: 2 * circuits, StreamsInbound: circuits, StreamsOutbound: circuits, Memory: 32 << 20}
	limits.AddServiceLimit(relay.ServiceName, relaying, rcmgr.BaseLimitIncrease{})
	limits.AddProtocolLimit(proto.ProtoIDv2Hop, relaying, rcmgr.BaseLimitIncrease{})
	relaying.StreamsInbound = peers / 4
	limits.AddProtocolLimit(proto.ProtoIDv2Stop, relaying, rcmgr.BaseLimitIncrease{})
}

// connectionRates returns libp2p's rates of new connections per subnet, which it does not
// export, without limits for LANs.
func connectionRates(lan []netip.Prefix) *rate.Limiter {
	r := &rate.Limiter{
		SubnetRateLimiter: rate.SubnetLimiter{
			IPv4SubnetLimits: []rate.SubnetLimit{{PrefixLength: 32, Limit: rate.Limit{RPS: 0.2, Burst: 16}}},
			IPv6SubnetLimits: []rate.SubnetLimit{
				{PrefixLength: 56, Limit: rate.Limit{RPS: 0.2, Burst: 16}},
				{PrefixLength: 48, Limit: rate.Limit{RPS: 0.5, Burst: 80}},
			},
			GracePeriod: time.Minute,
		},
	}
	for _, p := range lan {
		r.NetworkPrefixLimits = append(r.NetworkPrefixLimits, rate.PrefixLimit{Prefix: p}) // no limit
	}
	return r
}
