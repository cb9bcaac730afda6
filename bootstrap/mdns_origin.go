package bootstrap

import (
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/lp2pnode/lp2pnode/bootstrap/internal/responder"
)

// envelope is what the system says about a received packet. Windows names only its source.
type envelope struct {
	from  netip.AddrPort
	to    netip.Addr // zero if unknown
	index int        // of the interface on which it arrived; 0 if unknown
}

// sender says where a reply to a packet goes.
type sender struct {
	addr netip.AddrPort
	// asked is the address of this machine to which the packet was sent, if any. A resolver accepts
	// a reply only from there.
	asked netip.Addr
}

// packet is a message from the local link.
type packet struct {
	responder.Received[sender]
	fromThisMachine bool
}

// admit reports whether a packet comes from the link of this interface, and describes its origin. No
// router forwards a packet for the group, whereas any other has to come from one of the interface's
// subnets (RFC 6762 §11).
func (i lanInterface) admit(e envelope) (p packet, isLocal bool) {
	if e.index != 0 && e.index != i.Index {
		return packet{}, false
	}
	source := e.from.Addr().WithZone("")
	if source.Is6() && source.IsLinkLocalUnicast() {
		zone := e.from.Addr().Zone()
		p.SameSubnet = e.index == i.Index || zone == i.Name || zone == strconv.Itoa(i.Index)
	} else {
		p.SameSubnet = slices.ContainsFunc(i.prefixes, func(subnet netip.Prefix) bool { return subnet.Contains(source) })
	}
	isForGroup := slices.ContainsFunc(mdnsGroups, func(group netip.AddrPort) bool { return group.Addr() == e.to })
	p.From.addr = e.from
	if i.hasIP(e.to) {
		p.From.asked = e.to
	}
	p.IPv6 = source.Is6()
	p.Legacy = e.from.Port() != mdnsPort
	p.Direct = e.to.IsValid() && !isForGroup
	p.fromThisMachine = i.Flags&net.FlagLoopback != 0 || i.hasIP(source)
	return p, p.SameSubnet || isForGroup && e.index == i.Index
}

func (i lanInterface) hasIP(ip netip.Addr) bool {
	return slices.ContainsFunc(i.prefixes, func(own netip.Prefix) bool { return own.Addr() == ip })
}
