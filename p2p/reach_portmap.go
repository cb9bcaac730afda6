package p2p

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// portMapper asks the router to forward this node's ports, by UPnP. It does not search for a
// router before the node has a connection to a public address, so a LAN stays silent.
type portMapper struct {
	net      network.Network
	notifiee *network.NotifyBundle

	mu      sync.Mutex
	manager basichost.NATManager // nil until needed; guarded by mu
	network string               // the addresses of this machine when it was made; guarded by mu
}

func newPortMapper(net network.Network) *portMapper {
	m := &portMapper{net: net}
	m.notifiee = &network.NotifyBundle{ConnectedF: m.connected}
	net.Notify(m.notifiee)
	return m
}

func (m *portMapper) connected(_ network.Network, c network.Conn) {
	if remote := c.RemoteMultiaddr(); isRelayed(remote) || !manet.IsPublicAddr(remote) {
		return
	}
	own, err := m.net.InterfaceListenAddresses()
	if err != nil || !needsMapping(own, c.RemoteMultiaddr()) {
		return
	}
	own = ma.FilterAddrs(own, func(a ma.Multiaddr) bool { return has(a, ma.P_IP4) }) // IPv6 addresses change daily
	m.mu.Lock()
	defer m.mu.Unlock()
	if now := fmt.Sprint(own); now != m.network { // the machine may have moved to another router
		if old := m.manager; old != nil {
			go func() { _ = old.Close() }()
		}
		m.manager, m.network = basichost.NewNATManager(m.net), now
	}
}

// needsMapping reports whether a machine with these addresses is behind an IPv4 NAT, and a peer at
// a public address is outside its LAN. Machines of one LAN share an IPv6 /64.
func needsMapping(own []ma.Multiaddr, remote ma.Multiaddr) bool {
	sameLAN := func(a ma.Multiaddr) bool {
		return a[0].Code() == ma.P_IP6 && remote[0].Code() == ma.P_IP6 && bytes.Equal(a[0].RawValue()[:8], remote[0].RawValue()[:8])
	}
	return !slices.ContainsFunc(own, isPublicIPv4) && !slices.ContainsFunc(own, sameLAN)
}

func (m *portMapper) current() basichost.NATManager {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.manager
}

// GetMapping implements basichost.NATManager.
func (m *portMapper) GetMapping(a ma.Multiaddr) ma.Multiaddr {
	if manager := m.current(); manager != nil {
		return manager.GetMapping(a)
	}
	return nil
}

// HasDiscoveredNAT implements basichost.NATManager.
func (m *portMapper) HasDiscoveredNAT() bool {
	manager := m.current()
	return manager != nil && manager.HasDiscoveredNAT()
}

// Close implements basichost.NATManager.
func (m *portMapper) Close() error {
	m.net.StopNotify(m.notifiee)
	if manager := m.current(); manager != nil {
		return manager.Close()
	}
	return nil
}
