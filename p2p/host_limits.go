package p2p

import (
	"fmt"
	"math"
	"net/netip"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	"github.com/libp2p/go-libp2p/x/rate"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/programhost"
)

// connectionLimits reports each inbound connection that the limits refuse. libp2p's metrics
// do not count those over the limits per address.
type connectionLimits struct {
	network.ResourceManager
	onRefused func() // may be nil
}

// unlimitedAddr is an address without limits. libp2p would count all relayed connections for the
// address of the relay, so nodes that have only one relay could not connect to more than seven.
var unlimitedAddr = ma.StringCast("/ip4/127.0.0.1/p2p-circuit")

// Connections above the limits of their own address count for overflowAddr, which no peer can have.
// So a class behind one router can connect, and all crowded addresses together get only a quarter
// of the inbound connections more.
const overflowIP = "240.0.0.1"

var overflowAddr = ma.StringCast("/ip4/" + overflowIP)

// OpenConnection implements network.ResourceManager.
func (r connectionLimits) OpenConnection(dir network.Direction, usefd bool, from ma.Multiaddr) (network.ConnManagementScope, error) {
	if isRelayed(from) {
		from = unlimitedAddr
	}
	scope, err := r.ResourceManager.OpenConnection(dir, usefd, from)
	if err != nil {
		scope, err = r.ResourceManager.OpenConnection(dir, usefd, overflowAddr)
	}
	if err != nil && dir == network.DirInbound && r.onRefused != nil {
		r.onRefused()
	}
	if err != nil {
		return nil, err
	}
	return &connScope{ConnManagementScope: scope}, nil
}

// lanPrefixes are the address ranges in which many nodes may share an address (a lab, a
// Docker bridge, a test): loopback, private, link-local and shared (RFC 6598) ones.
var lanPrefixes = []string{
	"127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "169.254.0.0/16", "100.64.0.0/10",
	"::1/128", "fc00::/7", "fe80::/10",
}

// newResourceManager returns libp2p's default limits, raised for maxPeers peers, for the
// guests, and for a LAN whose nodes start all at once.
func newResourceManager(maxPeers, maxGuests int, metrics bool) (network.ResourceManager, error) {
	limits := rcmgr.DefaultLimits
	libp2p.SetDefaultServiceLimits(&limits)
	for _, l := range []*rcmgr.BaseLimit{&limits.SystemBaseLimit, &limits.TransientBaseLimit} {
		l.ConnsInbound = max(l.ConnsInbound, 2*maxPeers)
		l.ConnsOutbound = max(l.ConnsOutbound, 2*maxPeers)
		l.Conns = max(l.Conns, 4*maxPeers)
		l.FD = max(l.FD, 4*maxPeers)
		l.ConnsInbound += maxGuests
		l.Conns += maxGuests
		l.FD += maxGuests
	}
	limitStreams(&limits, 2*maxPeers+maxGuests)
	limitProgram(&limits, 2*maxPeers+maxGuests)
	opts := addressLimits(maxPeers/2 + maxGuests)
	if metrics {
		reporter, err := rcmgr.NewStatsTraceReporter()
		if err != nil {
			return nil, fmt.Errorf("make metrics of resources: %w", err)
		}
		opts = append(opts, rcmgr.WithTraceReporter(reporter))
	} else {
		opts = append(opts, rcmgr.WithMetricsDisabled())
	}
	return rcmgr.NewResourceManager(rcmgr.NewFixedLimiter(limits.AutoScale()), opts...)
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
	for id, perPeer := range map[protocol.ID]int{
		statusProtocol: 8, transactionsProtocol: 8, deflatedTxProtocol: 8, directProtocol: 4, pulseProtocol: 4,
		syncProtocol: 4 * slotsPerPeer, compressedProtocol: 4 * slotsPerPeer, finalityProtocol: 4 * slotsPerPeer,
	} {
		base := func(streams int) rcmgr.BaseLimit {
			return rcmgr.BaseLimit{Streams: 2 * streams, StreamsInbound: streams, StreamsOutbound: streams, Memory: int64(2*streams) * window}
		}
		limits.AddProtocolLimit(id, base(peers*perPeer), rcmgr.BaseLimitIncrease{})
		limits.AddProtocolPeerLimit(id, base(perPeer), rcmgr.BaseLimitIncrease{})
	}
	// A peer has one stream of gossip each way. Its own limit stays libp2p's, in which the window of that stream can grow.
	gossiping := rcmgr.BaseLimit{Streams: 16 * peers, StreamsInbound: 8 * peers, StreamsOutbound: 8 * peers, Memory: int64(16*peers) * window}
	for _, id := range gossipProtocols {
		limits.AddProtocolLimit(id, gossiping, limits.ProtocolLimitIncrease)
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

// limitProgram gives the protocols of an embedding program a third of each peer's inbound streams, and at most half of
// the host's outbound ones, so that the rest remains for the node.
func limitProgram(limits *rcmgr.ScalingLimitConfig, peers int) {
	const each = programhost.StreamsPerPeer
	perPeer := limits.ServicePeerBaseLimit
	perPeer.StreamsInbound = each
	perPeer.StreamsOutbound = each
	limits.AddServicePeerLimit(programhost.Service, perPeer, rcmgr.BaseLimitIncrease{})

	total := limits.ServiceBaseLimit
	total.StreamsInbound = peers * each
	total.StreamsOutbound = limits.SystemBaseLimit.StreamsOutbound / 2
	total.Streams = total.StreamsInbound + total.StreamsOutbound
	outbound := limits.SystemLimitIncrease.StreamsOutbound / 2
	limits.AddServiceLimit(programhost.Service, total, rcmgr.BaseLimitIncrease{Streams: outbound, StreamsOutbound: outbound})
}

// addressLimits exempts LANs from libp2p's limits per address. Elsewhere an IPv4 address or an IPv6 /56 gets 8
// connections, and 16 new ones at once, then one per 5 s. An IPv6 /48 gets 64. All addresses share overflow more.
func addressLimits(overflow int) []rcmgr.Option {
	rates := &rate.Limiter{ // libp2p's defaults, which it does not export
		SubnetRateLimiter: rate.SubnetLimiter{
			IPv4SubnetLimits: []rate.SubnetLimit{{PrefixLength: 32, RPS: 0.2, Burst: 16}},
			IPv6SubnetLimits: []rate.SubnetLimit{
				{PrefixLength: 56, RPS: 0.2, Burst: 16},
				{PrefixLength: 48, RPS: 0.5, Burst: 80},
			},
			GracePeriod: time.Minute,
		},
	}
	var counts []rcmgr.NetworkPrefixLimit // serves both IP versions: a prefix of the other one never matches
	for _, text := range lanPrefixes {
		lan := netip.MustParsePrefix(text)
		counts = append(counts, rcmgr.NetworkPrefixLimit{Network: lan, ConnCount: math.MaxInt})
		rates.NetworkPrefixLimits = append(rates.NetworkPrefixLimits, rate.PrefixLimit{Prefix: lan}) // no limit
	}
	shared := netip.MustParsePrefix(overflowIP + "/32")
	counts = append(counts, rcmgr.NetworkPrefixLimit{Network: shared, ConnCount: overflow})
	rates.NetworkPrefixLimits = append(rates.NetworkPrefixLimits, rate.PrefixLimit{Prefix: shared, RPS: 2, Burst: 2 * overflow})
	return []rcmgr.Option{rcmgr.WithNetworkPrefixLimit(counts, counts), rcmgr.WithConnRateLimiters(rates)}
}
