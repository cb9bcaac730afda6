package doctor

import (
	"fmt"
	"net"
	"slices"
	"strings"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/netif"
	"github.com/lp2pnode/lp2pnode/internal/problems"
)

// An interface without a carrier proves nothing by itself, because most laptops have one. Neither does an interface with
// a carrier, because those of VPNs, containers and virtual machines keep theirs without a cable. So doctor blames a link
// by the routes to the missing peers. The table in link_test.go has the ordinary machines: add a row before you change a rule.

// machine is the network of the machine on which doctor runs.
type machine struct {
	interfaces []netif.Interface
	route      func(net.IP) (netif.Interface, bool) // as netif.Route
}

func thisMachine() machine {
	interfaces, _ := netif.List() // Without the list, only the results about links are missing.
	return machine{interfaces: interfaces, route: netif.Route}
}

// deadLinks returns the physical interfaces without a carrier.
func (m machine) deadLinks() (names []string) {
	for _, i := range m.interfaces {
		if i.IsPhysical() && !i.HasCarrier() {
			names = append(names, i.Name)
		}
	}
	return names
}

// hasOnlyDeadLinks reports whether the machine has physical interfaces, and none of them has a carrier.
func (m machine) hasOnlyDeadLinks() bool {
	physical := filter(m.interfaces, netif.Interface.IsPhysical)
	return len(physical) > 0 && !slices.ContainsFunc(physical, netif.Interface.HasCarrier)
}

// A route is how packets for a peer would leave the machine.
type route int

const (
	noRoute    route = iota // also by a tunnel without a carrier
	byDeadLink              // by a physical interface without a carrier
	byTunnel                // which has a carrier, but may depend on a link that has none
	unaffected              // by a physical interface with a carrier, or to this machine or its guests
)

// routeTo returns the route to a multiaddr, and the name of its interface. For a host name or an unknown address, it can
// only tell whether the default route works, and otherwise returns noRoute.
func (m machine) routeTo(address string) (_ route, name string) {
	if !isRemote(address) {
		return unaffected, ""
	}
	addr, _ := ma.NewMultiaddr(address) // ToIP refuses the empty result of a failure.
	ip, err := manet.ToIP(addr)
	isKnown := err == nil
	if !isKnown {
		ip = net.IPv4(203, 0, 113, 1) // reserved for examples, so only a default route has it
	}
	switch i, found := m.route(ip); {
	case !found:
		return noRoute, ""
	case i.IsTunnel() && i.HasCarrier():
		return byTunnel, i.Name
	case i.IsTunnel():
		return noRoute, ""
	case !i.IsPhysical() || i.HasCarrier():
		return unaffected, i.Name
	case isKnown:
		return byDeadLink, i.Name
	}
	return noRoute, ""
}

// isOffline reports whether the machine has no link that could lead to other machines. A tunnel that leads to some of
// the addresses may be such a link, as in a rootless container, unless a physical interface is up and waits for a carrier.
func (m machine) isOffline(addresses []string) bool {
	isUnplugged := func(i netif.Interface) bool { return i.IsPhysical() && i.Flags&net.FlagUp != 0 }
	isTunnelled := func(address string) bool { r, _ := m.routeTo(address); return r == byTunnel }
	return m.hasOnlyDeadLinks() && (slices.ContainsFunc(m.interfaces, isUnplugged) || !slices.ContainsFunc(addresses, isTunnelled))
}

// lostLink names interfaces without a carrier, and the peers that are missing for that reason.
type lostLink struct {
	interfaces []string
	peers      []client.MissingPeer
}

// findLostLink blames a link for each peer whose route leaves by it although it has no carrier, and for each peer without
// a route if the machine is offline. A route into a tunnel shows nothing, so such a peer only shares the cause of others.
func (m machine) findLostLink(missing []client.MissingPeer, peers []client.Peer) lostLink {
	var addresses []string
	for _, p := range missing {
		addresses = append(addresses, p.Address)
	}
	for _, p := range peers {
		if p.State == client.PeerConnected {
			addresses = append(addresses, p.Address)
		}
	}
	isOffline := m.isOffline(addresses)

	var lost lostLink
	var tunnelled []client.MissingPeer
	for _, p := range missing {
		switch r, name := m.routeTo(p.Address); {
		case r == byDeadLink:
			lost.peers = append(lost.peers, p)
			lost.interfaces = append(lost.interfaces, name)
		case r == noRoute && isOffline:
			lost.peers = append(lost.peers, p)
		case r == byTunnel && isOffline:
			tunnelled = append(tunnelled, p)
		}
	}
	if len(lost.peers) == 0 {
		return lostLink{}
	}
	lost.peers = append(lost.peers, tunnelled...)
	if len(lost.interfaces) == 0 {
		lost.interfaces = m.deadLinks()
	}
	slices.Sort(lost.interfaces)
	lost.interfaces = slices.Compact(lost.interfaces)
	return lost
}

// isRemote reports whether a multiaddr may be that of another machine.
func isRemote(address string) bool {
	addr, err := ma.NewMultiaddr(address)
	if err != nil {
		return true
	}
	return !manet.IsIPLoopback(addr) && !strings.EqualFold(addr[0].Value(), "localhost")
}

// describeLostLink blames this machine's link for the absence of some peers.
func (c *checker) describeLostLink(lost lostLink) absence {
	subjects, names := c.identifyMissing(lost.peers)
	found := fmt.Sprintf("this machine has no link on %s, so it cannot reach %s", problems.Names(lost.interfaces), problems.Names(names))
	const fix = "plug in its cable or turn on its Wi-Fi; the node then reconnects by itself"
	return absence{line: Result{Check: "link", Found: found, Fix: fix, isOwnLink: true}, subjects: subjects}
}
