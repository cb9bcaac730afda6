package bootstrap

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// An eclipse attack surrounds a node with peers of one attacker, who can have any
// number of identities and connect with all of them. So a node keeps some peers that it
// dialled itself. It dials them however many peers connect to it, never disconnects
// them for others, and prefers different subnets. Two of them become its
// anchors (anchors.go). In addition, no subnet can fill the peer book.
const (
	maxOutbound    = 8  // peers that this node dialled and keeps
	maxSubnetPeers = 32 // of one public subnet in the peer book
	outboundTag    = "lp2p-outbound"
)

// subnetOf returns the /16 of an IPv4 address or the /32 of an IPv6 address. It returns
// "" for private addresses, whose subnet says nothing about who owns the machines.
func subnetOf(addr ma.Multiaddr) string {
	ip, err := manet.ToIP(addr)
	if err != nil || manet.IsPrivateAddr(addr) {
		return ""
	}
	at, _ := netip.AddrFromSlice(ip)
	bits := 16
	if at = at.Unmap(); at.Is6() {
		bits = 32
	}
	subnet, err := at.Prefix(bits)
	if err != nil || at.IsPrivate() || at.IsLoopback() || at.IsLinkLocalUnicast() {
		return ""
	}
	return subnet.String()
}

// outboundPeer is a peer of this chain that this node dialled.
type outboundPeer struct {
	id        peer.ID
	subnet    string
	source    peer.ID // that suggested it; "" if none did
	since     time.Time
	preferred bool // its source is a configured peer
}

// keepOutbound protects the outbound peers that chooseOutbound returns.
func (c *Connector) keepOutbound(connected []outboundPeer) {
	before := c.outbound
	c.outbound = chooseOutbound(connected, before)
	for _, id := range before {
		if !slices.Contains(c.outbound, id) {
			c.host.ConnManager().Unprotect(id, outboundTag)
		}
	}
	for _, id := range c.outbound {
		c.host.ConnManager().Protect(id, outboundTag)
	}
}

// chooseOutbound returns the peers to keep: preferred ones, then those kept before that are
// still connected, then others, first from subnets that have fewest, then those connected for
// longest. No peer has suggested more than maxFromSource of them.
func chooseOutbound(connected []outboundPeer, before []peer.ID) []peer.ID {
	var chosen []peer.ID
	subnets, sources := map[string]int{}, map[peer.ID]int{}
	rank := func(o outboundPeer) int {
		if i := slices.Index(before, o.id); i >= 0 {
			return i
		}
		return len(before)
	}
	for len(connected) > 0 && len(chosen) < maxOutbound {
		best := slices.MinFunc(connected, func(a, b outboundPeer) int {
			return cmp.Or(trueFirst(a.preferred, b.preferred), cmp.Compare(rank(a), rank(b)),
				cmp.Compare(subnets[a.subnet], subnets[b.subnet]), a.since.Compare(b.since), cmp.Compare(a.id, b.id))
		})
		connected = slices.DeleteFunc(connected, func(o outboundPeer) bool { return o.id == best.id })
		if best.source != "" && sources[best.source] == maxFromSource {
			continue
		}
		chosen = append(chosen, best.id)
		sources[best.source]++
		if best.subnet != "" {
			subnets[best.subnet]++
		}
	}
	return chosen
}

// evictFor reports whether the book can take a peer of this chain, and if it is full,
// removes another one: from the same subnet if that has too many, else from the subnet
// that has most. Peers that this node never dialled go first, then those not seen for
// longest. A peer that only connected to this node replaces neither one that was dialled
// nor one that is connected too. Required peers and anchors always stay.
func (b *peerBook) evictFor(subnet string, dialled bool) bool {
	sizes, total := map[string]int{}, 0
	for _, p := range b.peers {
		if p.handshaked {
			sizes[p.Subnet]++
			total++
		}
	}
	evictFrom := subnet
	if subnet == "" || sizes[subnet] < maxSubnetPeers {
		if total < maxHandshaked {
			return true
		}
		for other, size := range sizes {
			if size > sizes[evictFrom] || size == sizes[evictFrom] && other < evictFrom {
				evictFrom = other
			}
		}
	}
	var worst *knownPeer
	for _, p := range b.peers {
		if !p.handshaked || p.hasPriority() || p.Subnet != evictFrom {
			continue
		}
		if worst == nil || cmp.Or(trueFirst(!p.Dialled, !worst.Dialled), p.Seen.Compare(worst.Seen), cmp.Compare(p.ID, worst.ID)) < 0 {
			worst = p
		}
	}
	if worst == nil || !dialled && (worst.Dialled || !worst.connected.IsZero()) {
		return false
	}
	b.remove(worst.ID)
	return true
}
