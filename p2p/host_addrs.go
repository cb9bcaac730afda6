package p2p

import (
	"slices"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/internal/netif"
)

// fewAddrs is the number of addresses up to which a host also advertises those of container networks.
const fewAddrs = 16

// advertiser chooses the addresses that a host tells its peers.
type advertiser struct {
	announce []ma.Multiaddr
	network  atomic.Pointer[network.Network] // nil until the host exists
}

// addrs is the host's libp2p.AddrsFactory.
func (a *advertiser) addrs(own []ma.Multiaddr) []ma.Multiaddr {
	if len(a.announce) > 0 {
		return slices.Concat(a.announce, ma.FilterAddrs(own, isRelayed))
	}
	swarm := a.network.Load()
	if swarm == nil {
		return own
	}
	wildcards := ma.FilterAddrs((*swarm).ListenAddresses(), manet.IsIPUnspecified)
	if len(wildcards) == 0 {
		return own
	}
	interfaces, _ := netif.List() // Without them, libp2p's list stays as it is.
	return advertised(own, wildcards, interfaces)
}

// advertised corrects libp2p's list of addresses. It adds new private addresses, which libp2p notices
// up to a minute late. From a long list it removes those of container networks, because peers keep
// only a few addresses, and these would displace the ones that work.
func advertised(own, wildcards []ma.Multiaddr, interfaces []netif.Interface) []ma.Multiaddr {
	var private, containers []ma.Multiaddr
	for _, i := range interfaces {
		if i.ForContainers() {
			containers = append(containers, i.Addrs...)
		} else {
			private = append(private, ma.FilterAddrs(i.Addrs, manet.IsPrivateAddr)...)
		}
	}
	own = slices.Clone(own)
	for _, listen := range wildcards {
		current, _ := manet.ResolveUnspecifiedAddress(listen, private) // There may be none of this IP version.
		own = append(own, current...)
	}
	own = ma.Unique(own)
	others := ma.FilterAddrs(own, func(a ma.Multiaddr) bool { return !ma.Contains(containers, a[:1]) })
	if len(own) > fewAddrs && slices.ContainsFunc(others, func(a ma.Multiaddr) bool { return !manet.IsIPLoopback(a) }) {
		return others
	}
	return own
}
