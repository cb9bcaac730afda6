package netif

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// prospect is how likely another machine reaches an address of this one. The best is first.
type prospect int

const (
	onDefaultRoute prospect = iota
	ordinary
	shortLived    // an IPv6 address that the system gives up within days
	forGuests     // of virtual machines on this host, or without a link
	forContainers // which reach the host at its other addresses too
)

var (
	containerBridge = regexp.MustCompile(`^(docker(\d+|_gwbridge)|br-[0-9a-f]{12}|(cni-)?podman\d+|cni\d+|flannel\.\d+|cilium_host|kube-ipvs\d+)$`)
	guestBridge     = regexp.MustCompile(`(?i)^(virbr|lx[cd]br|incusbr|vmnet|vboxnet|bridge1\d\d|vEthernet|VMware|VirtualBox)`)
)

// Reachable returns those addresses of this machine that are worth passing on, the best first.
func Reachable(addrs []ma.Multiaddr) []ma.Multiaddr { return byProspect(addrs, localProspects()) }

// byProspect sorts addresses by the prospects of their IP addresses. It drops the bridges of
// containers if there is another way in, and keeps one IPv6 address of each network, because an
// interface often has several temporary ones.
func byProspect(addrs []ma.Multiaddr, prospects map[string]prospect) []ma.Multiaddr {
	of := func(a ma.Multiaddr) prospect { return prospectOf(a, prospects) }
	sorted := slices.SortedStableFunc(slices.Values(addrs), func(a, b ma.Multiaddr) int { return int(of(a) - of(b)) })
	hasOther := slices.ContainsFunc(sorted, func(a ma.Multiaddr) bool { return of(a) != forContainers && !manet.IsIPLoopback(a) })
	var kept []ma.Multiaddr
	firstIn := map[string]string{} // by IPv6 network
	for _, a := range sorted {
		if ip := a[0].Value(); a[0].Code() == ma.P_IP6 {
			network := net.ParseIP(ip).Mask(net.CIDRMask(64, 128)).String()
			if first := firstIn[network]; first != "" && first != ip {
				continue
			}
			firstIn[network] = ip
		}
		if of(a) != forContainers || !hasOther {
			kept = append(kept, a)
		}
	}
	return kept
}

func prospectOf(a ma.Multiaddr, prospects map[string]prospect) prospect {
	if p, known := prospects[a[0].Value()]; known {
		return p
	}
	return ordinary
}

// localProspects returns the prospects of this machine's IP addresses. What the system does not
// tell is left out, and counts as ordinary.
func localProspects() map[string]prospect {
	prospects, routed := map[string]prospect{}, defaultRouteInterfaces()
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		p := ordinary
		switch {
		case slices.Contains(routed, i.Index):
			p = onDefaultRoute
		case containerBridge.MatchString(i.Name):
			p = forContainers
		case guestBridge.MatchString(i.Name) || i.Flags&net.FlagRunning == 0:
			p = forGuests
		}
		addrs, _ := i.Addrs()
		for _, a := range addrs {
			if network, ok := a.(*net.IPNet); ok {
				prospects[network.IP.String()] = p
			}
		}
	}
	table, _ := os.ReadFile("/proc/net/if_inet6") // only Linux has it
	markShortLived(prospects, string(table))
	return prospects
}

// markShortLived lowers the prospects of the temporary and the deprecated addresses in Linux's table of
// IPv6 addresses. The system lists temporary ones first, but a founding keeps its addresses for years.
func markShortLived(prospects map[string]prospect, table string) {
	const temporary, deprecated = 0x01, 0x20
	for line := range strings.Lines(table) {
		var raw []byte
		var index, prefix, scope, flags uint
		_, err := fmt.Sscanf(line, "%x %x %x %x %x", &raw, &index, &prefix, &scope, &flags)
		if err == nil && flags&(temporary|deprecated) != 0 {
			ip := net.IP(raw).String()
			prospects[ip] = max(prospects[ip], shortLived)
		}
	}
}

// defaultRouteInterfaces returns the indexes of the interfaces with a default route. It only reads
// the routing table, and sends nothing.
func defaultRouteInterfaces() (indexes []int) {
	for _, anywhere := range []string{"203.0.113.1", "2001:db8::1"} { // reserved for examples, so only a default route has them
		if i, found := Route(net.ParseIP(anywhere)); found && i.Flags&net.FlagLoopback == 0 {
			indexes = append(indexes, i.Index)
		}
	}
	return indexes
}
