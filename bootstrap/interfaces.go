package bootstrap

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/internal/netif"
)

// Interface says whether mDNS works on a network interface.
type Interface struct {
	Name    string
	Problem string // why no peer can be discovered there, or ""
}

func (i Interface) String() string {
	if i.Problem == "" {
		return i.Name
	}
	return i.Name + " (" + i.Problem + ")"
}

// SkippedInterfaces returns the interfaces of this machine that are unsuitable for mDNS.
func SkippedInterfaces() []Interface {
	_, skipped, _ := lanInterfaces()
	return skipped
}

// lanInterface is an interface with the addresses that libp2p can dial.
type lanInterface struct {
	net.Interface
	addrs    []ma.Multiaddr
	prefixes []netip.Prefix // all its IP addresses, each with the length of its subnet
}

// lanInterfaces returns at least one interface to use, and the others.
func lanInterfaces() (used []lanInterface, skipped []Interface, err error) {
	all, err := listInterfaces()
	if used, skipped = chooseInterfaces(all); err == nil && len(used) == 0 {
		err = fmt.Errorf("no interface is up, skipped: %v", skipped)
	}
	return used, skipped, err
}

func listInterfaces() (list []lanInterface, err error) {
	all, err := netif.List()
	for _, i := range all {
		list = append(list, lanInterface{i.Interface, i.Addrs, i.Prefixes})
	}
	return list, err
}

// chooseInterfaces skips interfaces on which no neighbour can be found: a VPN's, and those
// without multicast, carrier or an address. If there is no other, loopback serves the nodes of this
// machine.
func chooseInterfaces(all []lanInterface) (used []lanInterface, skipped []Interface) {
	var loopback []lanInterface
	for _, i := range all {
		switch {
		case i.Flags&net.FlagUp == 0:
			skipped = append(skipped, Interface{i.Name, "down"})
		case i.Flags&net.FlagLoopback != 0:
			loopback = append(loopback, i)
		case i.Flags&net.FlagPointToPoint != 0:
			skipped = append(skipped, Interface{i.Name, "point-to-point"})
		case i.Flags&net.FlagMulticast == 0:
			skipped = append(skipped, Interface{i.Name, "no multicast"})
		case i.Flags&net.FlagRunning == 0:
			skipped = append(skipped, Interface{i.Name, "no carrier"})
		case len(i.addrs) == 0:
			skipped = append(skipped, Interface{i.Name, "no IP address, or only an IPv6 link-local one, which libp2p cannot dial"})
		default:
			used = append(used, i)
		}
	}
	if len(used) == 0 {
		used = loopback
	}
	return used, skipped
}

// announced returns the addresses at which neighbours can dial this node, IPv4 first. A
// node that listens on loopback only is announced there, to the nodes of this machine.
// (libp2p knows the interfaces' addresses too, but up to a minute late.)
func announced(listens []ma.Multiaddr, used []lanInterface) []ma.Multiaddr {
	here := addrsOf(used)
	var addrs, loopback []ma.Multiaddr
	// libp2p lists its listeners in random order, which would look like a change of addresses.
	byText := func(a, b ma.Multiaddr) int { return strings.Compare(a.String(), b.String()) }
	for _, listen := range slices.SortedFunc(slices.Values(listens), byText) {
		resolved, err := manet.ResolveUnspecifiedAddress(listen, here)
		if err != nil {
			continue // no address of this IP version
		}
		for _, a := range resolved {
			switch {
			case manet.IsIPLoopback(a):
				loopback = append(loopback, a)
			case usable(a) && ma.Contains(here, a[:1]):
				addrs = append(addrs, a)
			}
		}
	}
	if len(addrs) == 0 {
		addrs = loopback
	}
	slices.SortStableFunc(addrs, func(a, b ma.Multiaddr) int { return a[0].Code() - b[0].Code() })
	return unique(addrs, maxPeerAddrs)
}

func names(used []lanInterface) []string {
	texts := make([]string, len(used))
	for i, u := range used {
		texts[i] = u.Name
	}
	return texts
}

func addrsOf(list []lanInterface) (addrs []ma.Multiaddr) {
	for _, i := range list {
		addrs = append(addrs, i.addrs...)
	}
	return addrs
}
