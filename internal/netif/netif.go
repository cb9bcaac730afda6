// Package netif lists this machine's network interfaces, and ranks their addresses by how likely
// another machine is to reach them.
package netif

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"sync"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// maxAge is how long List repeats its result without asking the system.
const maxAge = 500 * time.Millisecond

// Interface is a network interface. It has no addresses while it is down.
type Interface struct {
	net.Interface
	Addrs []ma.Multiaddr // without ports, and without IPv6 link-local addresses, which libp2p cannot dial
	// Prefixes are all its IP addresses, each with the length of its subnet.
	Prefixes []netip.Prefix
}

// ForContainers reports whether the interface is the bridge of a container network.
func (i Interface) ForContainers() bool { return containerBridge.MatchString(i.Name) }

// MayLeadToLAN reports whether the interface has a carrier, and is neither loopback nor the bridge of a container network.
func (i Interface) MayLeadToLAN() bool {
	return i.Flags&net.FlagRunning != 0 && i.Flags&net.FlagLoopback == 0 && !i.ForContainers()
}

// auxiliary matches the interfaces that normally have no address, such as the ports of virtual bridges.
var auxiliary = regexp.MustCompile(`^(veth|vnet|tap|cali|lxc|awdl|llw|utun|anpi)`)

var cache struct {
	sync.Mutex
	checked time.Time
	state   string
	list    []Interface
}

// List returns the interfaces that could lead to other machines, and loopback.
// The caller must not change the result. It is cheap while
// nothing changes, whereas asking each of a hundred interfaces for its addresses is not.
func List() ([]Interface, error) {
	cache.Lock()
	defer cache.Unlock()
	if time.Since(cache.checked).Abs() < maxAge {
		return cache.list, nil
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	all, err := net.InterfaceAddrs()
	if state := fmt.Sprint(interfaces, all); err != nil || state != cache.state {
		cache.state, cache.list = state, withAddrs(interfaces)
	}
	cache.checked = time.Now()
	return cache.list, nil
}

func withAddrs(interfaces []net.Interface) (all []Interface) {
	for _, i := range interfaces {
		found := Interface{Interface: i}
		if i.Flags&net.FlagUp == 0 {
			if i.Flags&net.FlagBroadcast != 0 && i.Flags&net.FlagMulticast != 0 && !auxiliary.MatchString(i.Name) {
				all = append(all, found)
			}
			continue
		}
		addrs, _ := i.Addrs() // An interface that has just been removed has none.
		for _, a := range addrs {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil {
				found.Prefixes = append(found.Prefixes, prefix)
			}
			if addr, err := manet.FromNetAddr(a); err == nil && !manet.IsIP6LinkLocal(addr) {
				found.Addrs = append(found.Addrs, addr)
			}
		}
		if len(found.Addrs) > 0 || !auxiliary.MatchString(i.Name) {
			all = append(all, found)
		}
	}
	return all
}
