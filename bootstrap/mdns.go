package bootstrap

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/zeroconf/v2"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

const (
	checkInterfaces = time.Second // how soon a change is noticed, and a failure tried again
	mdnsDomain      = "local"
	mdnsPort        = 4001 // of the SRV record, which no peer reads: addresses are in TXT
	txtPrefix       = "dnsaddr="
	maxTXT          = 255 // bytes of one record
	maxRecords      = 16  // of one announcement that are read
)

// mdns announces this node on the LAN and finds others. Its records are those of libp2p's
// mDNS service. That service chooses the interfaces itself, does not notice when they
// change, and finds no peers on a machine without IPv6.
type mdns struct {
	host    host.Host
	service string
	log     *slog.Logger
	found   func(peer.AddrInfo)
}

// lanInterface is an interface with the addresses that libp2p can dial.
type lanInterface struct {
	net.Interface
	addrs []ma.Multiaddr
}

// run restarts the service after each change of the interfaces, until ctx ends.
func (m *mdns) run(ctx context.Context) {
	last, problem := "", ""
	for ctx.Err() == nil {
		used, skipped, addrs, err := m.interfaces()
		now := fmt.Sprint(used, skipped, addrs)
		if now != last {
			last, problem = now, ""
			if err == nil {
				m.log.Info("looking for peers on the LAN", "service", m.service, "interfaces", names(used), "skipped", skipped)
			}
		}
		if err == nil {
			err = m.serve(ctx, used, addrs, now)
		}
		if err == nil || ctx.Err() != nil {
			continue
		}
		if err.Error() != problem {
			problem = err.Error()
			m.log.Warn("cannot look for peers on the LAN, trying again", "error", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(checkInterfaces):
		}
	}
}

// interfaces returns the interfaces to use, the names of the others, and the addresses to
// announce.
func (m *mdns) interfaces() (used []lanInterface, skipped []string, addrs []ma.Multiaddr, err error) {
	used, skipped, err = lanInterfaces()
	if addrs = announced(m.host.Network().ListenAddresses(), used); err == nil && len(addrs) == 0 {
		err = errors.New("no address to announce")
	}
	return used, skipped, addrs, err
}

// lanInterfaces returns at least one interface to use, and the names of the others.
func lanInterfaces() (used []lanInterface, skipped []string, err error) {
	all, err := listInterfaces()
	if used, skipped = chooseInterfaces(all); err == nil && len(used) == 0 {
		err = fmt.Errorf("no interface is up, skipped: %v", skipped)
	}
	return used, skipped, err
}

// listInterfaces returns the interfaces that are up and have an address.
func listInterfaces() ([]lanInterface, error) {
	ifaces, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	var up []lanInterface
	for _, i := range ifaces {
		found := lanInterface{Interface: i}
		addrs, err := i.Addrs()
		if err != nil || i.Flags&net.FlagUp == 0 {
			continue
		}
		for _, a := range addrs {
			if addr, err := manet.FromNetAddr(a); err == nil && !manet.IsIP6LinkLocal(addr) {
				found.addrs = append(found.addrs, addr)
			}
		}
		if len(found.addrs) > 0 {
			up = append(up, found)
		}
	}
	return up, nil
}

// chooseInterfaces skips interfaces on which no neighbour can be found: a VPN's, and those
// without multicast or carrier. If there is no other, loopback serves the nodes of this
// machine.
func chooseInterfaces(all []lanInterface) (used []lanInterface, skipped []string) {
	var loopback []lanInterface
	for _, i := range all {
		switch {
		case i.Flags&net.FlagLoopback != 0:
			loopback = append(loopback, i)
		case i.Flags&net.FlagPointToPoint != 0:
			skipped = append(skipped, i.Name+" (point-to-point)")
		case i.Flags&net.FlagMulticast == 0:
			skipped = append(skipped, i.Name+" (no multicast)")
		case i.Flags&net.FlagRunning == 0:
			skipped = append(skipped, i.Name+" (no carrier)")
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

// serve announces this node and listens until ctx ends or the interfaces change. It
// returns an error if it can do neither.
func (m *mdns) serve(ctx context.Context, used []lanInterface, addrs []ma.Multiaddr, before string) error {
	server, err := m.announce(used, addrs)
	if err != nil {
		return fmt.Errorf("announce: %w", err)
	}
	defer server.Shutdown()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- browse(ctx, m.service, used, m.found) }()
	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(checkInterfaces):
			if used, skipped, addrs, _ := m.interfaces(); fmt.Sprint(used, skipped, addrs) != before {
				cancel()
				<-ended
				return nil
			}
		}
	}
}

// announce answers queries until the server is shut down. The instance gets a new name
// each time, so that neighbours notice new addresses.
func (m *mdns) announce(used []lanInterface, addrs []ma.Multiaddr) (*zeroconf.Server, error) {
	var records []string
	for _, a := range addrs {
		if text := txtPrefix + a.String() + "/p2p/" + m.host.ID().String(); len(text) <= maxTXT {
			records = append(records, text)
		}
	}
	if len(records) == 0 {
		return nil, errors.New("no address fits a record")
	}
	name, ip := strings.ToLower(rand.Text()), addrs[0][0].Value()
	return zeroconf.RegisterProxy(name, m.service, mdnsDomain, mdnsPort, name, []string{ip}, records, netInterfaces(used))
}

// browse reports announcements until ctx ends. It listens over IPv4 and IPv6, and returns
// an error if neither works.
func browse(ctx context.Context, service string, used []lanInterface, found func(peer.AddrInfo)) error {
	ended := make(chan error, 2)
	for _, version := range []zeroconf.IPType{zeroconf.IPv4, zeroconf.IPv6} {
		go func() { ended <- browseVersion(ctx, service, used, version, found) }()
	}
	err := errors.Join(<-ended, <-ended)
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("listen: %w", err)
}

func browseVersion(ctx context.Context, service string, used []lanInterface, version zeroconf.IPType, found func(peer.AddrInfo)) error {
	entries := make(chan *zeroconf.ServiceEntry, 16)
	ended := make(chan error, 1)
	go func() {
		ended <- zeroconf.Browse(ctx, service, mdnsDomain, entries,
			zeroconf.SelectIPTraffic(version), zeroconf.SelectIfaces(netInterfaces(used)))
	}()
	for {
		select {
		case err := <-ended:
			return err
		case entry, open := <-entries:
			if !open {
				return <-ended
			}
			for _, info := range peersOf(entry.Text) {
				found(info)
			}
		}
	}
}

// Neighbours returns the peers that announce a service on the LAN until ctx ends.
func Neighbours(ctx context.Context, service string) ([]peer.AddrInfo, error) {
	used, _, err := lanInterfaces()
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	found := map[peer.ID]peer.AddrInfo{} // guarded by mu
	err = browse(ctx, service, used, func(info peer.AddrInfo) {
		mu.Lock()
		defer mu.Unlock()
		found[info.ID] = info
	})
	return slices.Collect(maps.Values(found)), err
}

// peersOf reads the records of an announcement and skips what it does not understand.
// Loopback addresses count only if there is no other, because on another machine they lead
// elsewhere.
func peersOf(records []string) (peers []peer.AddrInfo) {
	byID := map[peer.ID][]ma.Multiaddr{}
	for _, record := range records[:min(len(records), maxRecords)] {
		text, ours := strings.CutPrefix(record, txtPrefix)
		full, err := ma.NewMultiaddr(text)
		if !ours || err != nil {
			continue
		}
		if addr, id := peer.SplitAddr(full); id != "" && usable(addr) {
			byID[id] = append(byID[id], addr)
		}
	}
	for id, addrs := range byID {
		if outside := ma.FilterAddrs(addrs, func(a ma.Multiaddr) bool { return !manet.IsIPLoopback(a) }); len(outside) > 0 {
			addrs = outside
		}
		peers = append(peers, peer.AddrInfo{ID: id, Addrs: addrs})
	}
	return peers
}

func netInterfaces(used []lanInterface) []net.Interface {
	ifaces := make([]net.Interface, len(used))
	for i, u := range used {
		ifaces[i] = u.Interface
	}
	return ifaces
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
