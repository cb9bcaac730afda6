package bootstrap

import (
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// quicHeadStart is how long a peer that the user named by a QUIC address is dialled over QUIC alone.
const quicHeadStart = 2 * time.Second

func isDirectQUIC(a ma.Multiaddr) bool {
	return !relayed(a) && slices.ContainsFunc(a, func(c ma.Component) bool { return c.Code() == ma.P_QUIC_V1 })
}

// isNamedByQUIC reports whether entries of the user lead to a peer, and all of them are QUIC addresses.
func (c *Connector) isNamedByQUIC(p *knownPeer) bool {
	named := false
	for _, e := range c.entries {
		// After a restart, the peer book knows where an entry leads before its lookup has ended.
		if !slices.Contains(e.peers, p.ID) && !ma.Contains(p.Addrs, e.Addr) {
			continue
		}
		if !isDirectQUIC(e.Addr) {
			return false
		}
		named = true
	}
	return named
}

// dialQUICFirst is dialKnown for a peer that the user named by a QUIC address. The host prefers TCP,
// so without this the choice would be lost as soon as the node remembers the peer's other addresses.
func (c *Connector) dialQUICFirst(ctx context.Context, to peer.AddrInfo) error {
	quic := ma.FilterAddrs(to.Addrs, isDirectQUIC)
	if len(quic) == 0 || len(quic) == len(to.Addrs) || c.connected(to.ID) {
		return c.dialKnown(ctx, to)
	}
	c.host.Peerstore().ClearAddrs(to.ID) // the host would dial these too; the peer book keeps them
	first, cancel := context.WithTimeout(ctx, quicHeadStart)
	defer cancel()
	if c.dialKnown(first, peer.AddrInfo{ID: to.ID, Addrs: quic}) == nil {
		return nil
	}
	return c.dialKnown(ctx, to)
}
