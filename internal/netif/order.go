package netif

import (
	"cmp"
	"slices"
	"sync"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// Sorter orders the addresses of a node for people who pass one on. It remembers its last result,
// because reading the interfaces is slow on a machine that has many. The zero Sorter is ready for use.
type Sorter struct {
	mu            sync.Mutex
	given, sorted []ma.Multiaddr // guarded by mu
}

// Sort returns all addresses in the order in which other machines most likely reach them. The caller
// must not change the result.
func (s *Sorter) Sort(addrs []ma.Multiaddr) []ma.Multiaddr {
	if len(addrs) < 2 {
		return addrs
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.EqualFunc(addrs, s.given, ma.Multiaddr.Equal) {
		s.given, s.sorted = slices.Clone(addrs), forOtherMachines(addrs, localProspects())
	}
	return s.sorted
}

// forOtherMachines sorts addresses by their kind, and those of one kind by their prospects.
func forOtherMachines(addrs []ma.Multiaddr, prospects map[string]prospect) []ma.Multiaddr {
	kind := func(a ma.Multiaddr) int {
		ip, err := manet.ToIP(a)
		switch {
		case err != nil:
			return 1 // a host name, from --announce
		case ip.IsLoopback():
			return 5
		case ip.IsLinkLocalUnicast():
			return 4
		case ip.To4() == nil:
			return 3
		case prospectOf(a, prospects) == onDefaultRoute:
			return 0
		}
		return 2
	}
	return slices.SortedStableFunc(slices.Values(addrs), func(a, b ma.Multiaddr) int {
		return cmp.Or(cmp.Compare(kind(a), kind(b)), cmp.Compare(prospectOf(a, prospects), prospectOf(b, prospects)))
	})
}
