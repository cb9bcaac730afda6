package founding

import (
	"fmt"
	"slices"
	"strings"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/netif"
)

const maxAddressText = 255

// OnePerHost returns one address for each IP address or name, so that a token stays short. Public
// ones are first, and TCP before QUIC, because it passes more firewalls.
func OnePerHost(addrs []ma.Multiaddr) []ma.Multiaddr {
	rank := func(a ma.Multiaddr) (r int) {
		if !manet.IsPublicAddr(a) {
			r += 2
		}
		if _, err := a.ValueForProtocol(ma.P_TCP); err != nil {
			r++
		}
		return r
	}
	var chosen []ma.Multiaddr
	for _, a := range slices.SortedStableFunc(slices.Values(addrs), func(a, b ma.Multiaddr) int { return rank(a) - rank(b) }) {
		if !slices.ContainsFunc(chosen, func(b ma.Multiaddr) bool { return a[0].Equal(&b[0]) }) {
			chosen = append(chosen, a)
		}
	}
	return chosen[:min(len(chosen), invite.MaxAddrs)]
}

// Scope is how far away a machine may be that uses an address.
type Scope int

// The scopes, the narrowest first.
const (
	ThisMachine Scope = iota
	LocalNetwork
	Internet
)

func scopeOf(addrs ...ma.Multiaddr) Scope {
	switch {
	case slices.ContainsFunc(addrs, manet.IsPublicAddr):
		return Internet
	case slices.ContainsFunc(addrs, func(a ma.Multiaddr) bool { return !manet.IsIPLoopback(a) }):
		return LocalNetwork
	}
	return ThisMachine
}

// Scope returns from where the invitation can be used.
func (t Token) Scope() Scope { return scopeOf(t.Addrs...) }

// addresses returns where the node will be after each start: at the addresses that it announces,
// or else at those of this machine that have at least this scope.
func (c *Config) addresses(least Scope) []ma.Multiaddr {
	if len(c.Announce) > 0 {
		return OnePerHost(c.Announce)
	}
	interfaces, _ := manet.InterfaceMultiaddrs() // without them, only named addresses are left
	var all []ma.Multiaddr
	for _, listen := range c.Listen {
		resolved, _ := manet.ResolveUnspecifiedAddress(listen.Addr, interfaces) // the machine may lack IPv6
		all = append(all, resolved...)
	}
	return OnePerHost(netif.Reachable(slices.DeleteFunc(all, func(a ma.Multiaddr) bool {
		return scopeOf(a) < least || manet.IsIP6LinkLocal(a) || hasFreePort(a)
	})))
}

func hasFreePort(a ma.Multiaddr) bool {
	return slices.ContainsFunc(a, func(c ma.Component) bool {
		return (c.Code() == ma.P_TCP || c.Code() == ma.P_UDP) && c.Value() == "0"
	})
}

func checkAddresses(texts []string) error {
	if len(texts) > invite.MaxAddrs {
		return fmt.Errorf("want at most %d addresses, got %d", invite.MaxAddrs, len(texts))
	}
	isID := func(c ma.Component) bool { return c.Code() == ma.P_P2P || c.Code() == ma.P_CIRCUIT }
	for _, text := range texts {
		a, err := ma.NewMultiaddr(text)
		odd := strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' })
		if err != nil || odd || len(text) > maxAddressText || slices.ContainsFunc(a, isID) {
			return fmt.Errorf("want an address like /dns4/node.example.org/tcp/9470, got %.120q", text)
		}
	}
	return nil
}
