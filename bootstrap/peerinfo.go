package bootstrap

import (
	"cmp"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// peerInfo is a connected peer of this chain.
type peerInfo struct {
	id      peer.ID
	addrs   []ma.Multiaddr // where it listens, the best first
	seen    []ma.Multiaddr // where it listens at the IP address at which this node sees the peer or its relay
	claimed []ma.Multiaddr // those of addrs with any IP address that the peer could also suggest to this node
	subnet  string
	dialled bool // by this node
}

// peerInfo describes a connected peer. The peer chooses the addresses that it reports, but not
// its subnet.
func (c *Connector) peerInfo(id peer.ID) peerInfo {
	at := peerInfo{id: id}
	var remotes []ma.Multiaddr // without the port
	var relay string           // its subnet
	conns := c.host.Network().ConnsToPeer(id)
	for _, conn := range conns {
		remote := conn.RemoteMultiaddr()
		outbound := conn.Stat().Direction == network.DirOutbound
		at.dialled = at.dialled || outbound
		if relayed(remote) {
			relay = subnetOf(remote)
			continue
		}
		if outbound {
			at.addrs = append(at.addrs, remote)
		}
		remotes = append(remotes, remote[:min(1, len(remote))])
		at.subnet = subnetOf(remote)
	}
	if len(remotes) == 0 {
		at.subnet = relay
	}
	onMachine := slices.ContainsFunc(remotes, manet.IsIPLoopback)
	listens := ma.FilterAddrs(c.host.Peerstore().Addrs(id), usable, func(a ma.Multiaddr) bool { return onMachine || !manet.IsIPLoopback(a) })
	slices.SortFunc(listens, func(a, b ma.Multiaddr) int {
		return cmp.Or(trueFirst(ma.Contains(remotes, a[:1]), ma.Contains(remotes, b[:1])), trueFirst(relayed(a), relayed(b)), a.Compare(b))
	})
	at.addrs = unique(append(at.addrs, listens...), maxPeerAddrs)
	at.seen = ma.FilterAddrs(at.addrs, func(a ma.Multiaddr) bool {
		if relayed(a) {
			return c.isAt(relayOf(a), a[:1])
		}
		return !hasName(a) && ma.Contains(remotes, a[:1])
	})
	at.seen = unique(append(at.seen, replaceNames(at.addrs, remotes)...), maxPeerAddrs)
	at.claimed = ma.FilterAddrs(at.addrs, func(a ma.Multiaddr) bool {
		return !relayed(a) && slices.ContainsFunc(conns, func(conn network.Conn) bool { return maySuggest(conn, a) })
	})
	return at
}

// replaceNames returns the addresses that have a host name for TCP or QUIC, with each remote IP address in place of
// the name. Nodes take no name from a peer, because it can lead anywhere, but it usually leads to where its node is seen.
func replaceNames(addrs, remotes []ma.Multiaddr) (replaced []ma.Multiaddr) {
	for _, a := range ma.FilterAddrs(addrs, hasName) {
		if a[0].Code() == ma.P_DNSADDR || needsName(a) || relayed(a) {
			continue
		}
		for _, ip := range ma.FilterAddrs(remotes, manet.IsThinWaist) {
			replaced = append(replaced, ma.Join(ip, a[1:]))
		}
	}
	return replaced
}

// isAt reports whether id is this node or a directly connected peer, and has this IP address.
func (c *Connector) isAt(id peer.ID, ip ma.Multiaddr) bool {
	matches := func(a ma.Multiaddr) bool { return len(a) > 0 && !relayed(a) && a[:1].Equal(ip) }
	if id == c.host.ID() {
		return slices.ContainsFunc(c.host.Addrs(), matches)
	}
	return slices.ContainsFunc(c.host.Network().ConnsToPeer(id), func(conn network.Conn) bool { return matches(conn.RemoteMultiaddr()) })
}
