package p2p

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
)

// tcpHeadStart is the time between the last dial over TCP and the first one over QUIC. libp2p
// does not wait that long if all TCP dials have already failed.
const tcpHeadStart = 500 * time.Millisecond

func isDirectTCP(a ma.Multiaddr) bool { return has(a, ma.P_TCP) && !isRelayed(a) }

func isDirectQUIC(a ma.Multiaddr) bool { return has(a, ma.P_QUIC_V1) && !isRelayed(a) }

// rankTCPFirst is the host's network.DialRanker. libp2p's default prefers QUIC, whereas this one
// dials TCP first and keeps QUIC as the fallback. Relays are delayed together with QUIC, so that
// they do not win against a direct connection. Hole punching does not use a ranker.
func rankTCPFirst(addrs []ma.Multiaddr) []network.AddrDelay {
	if !slices.ContainsFunc(addrs, isDirectTCP) || !slices.ContainsFunc(addrs, isDirectQUIC) {
		return swarm.DefaultDialRanker(addrs)
	}
	ranked := swarm.DefaultDialRanker(ma.FilterAddrs(addrs, isDirectTCP))
	var lastTCP time.Duration
	for _, dial := range ranked {
		lastTCP = max(lastTCP, dial.Delay)
	}
	for _, dial := range swarm.DefaultDialRanker(slices.DeleteFunc(slices.Clone(addrs), isDirectTCP)) {
		dial.Delay += lastTCP + tcpHeadStart
		ranked = append(ranked, dial)
	}
	return ranked
}
