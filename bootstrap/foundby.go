package bootstrap

import (
	"cmp"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// sourceOf says why the node dials a peer of the book. A bootstrap entry comes first, because the user has asked
// for it. Otherwise the source is whatever has last told the node where the peer is.
func (c *Connector) sourceOf(p *knownPeer) string {
	if p.configured || slices.ContainsFunc(c.entries, func(e *entryState) bool { return e.probablyLeadsTo(p) }) {
		return FoundByBootstrap
	}
	return cmp.Or(p.locatedBy, FoundByBook)
}

// probablyLeadsTo reports whether a peer is the relay in an entry's address, or was last seen at the address of an
// entry that has not been looked up yet. The dial of a remembered peer is usually faster than that first lookup.
func (e *entryState) probablyLeadsTo(p *knownPeer) bool {
	if e.ID != "" {
		return relayed(e.Addr) && relayOf(e.Addr) == p.ID
	}
	awaitsLookup := len(e.addrs) == 0 && e.problem == ""
	return awaitsLookup && slices.ContainsFunc(p.Addrs, func(a ma.Multiaddr) bool {
		where, _ := peer.SplitAddr(a)
		return where.Equal(e.Addr)
	})
}

// noteDial records the source of a dial until its result is called. The source also holds for the relays in the
// peer's addresses, which libp2p dials first.
func (c *Connector) noteDial(to peer.AddrInfo, source string) (end func()) {
	noted := []peer.ID{to.ID}
	c.dialSources.Store(to.ID, source)
	for _, a := range ma.FilterAddrs(to.Addrs, relayed) {
		if _, isDialled := c.dialSources.LoadOrStore(relayOf(a), source); !isDialled {
			noted = append(noted, relayOf(a))
		}
	}
	return func() {
		for _, id := range noted {
			c.dialSources.Delete(id)
		}
	}
}

// isOnlyAnnounced reports whether mDNS is all that the node knows about a peer, which may then be any libp2p program.
func (c *Connector) isOnlyAnnounced(p *knownPeer) bool {
	return c.sourceOf(p) == FoundByMDNS && !p.handshaked && !p.required()
}

// IsOnlyAnnounced reports whether mDNS is the only reason for the dial of a peer that is under way. It may be called at
// any time, and does not block.
func (c *Connector) IsOnlyAnnounced(id peer.ID) bool {
	_, found := c.onlyAnnounced.Load(id)
	return found
}

// WasAnnounced reports whether mDNS has announced a peer since the start. It may be called at any time, and does not block.
func (c *Connector) WasAnnounced(id peer.ID) bool { return c.announced.Contains(id) }

// LastAnnounced returns when mDNS last announced a peer. It returns zero if that has not happened, or if the peer has
// said goodbye since. It may be called at any time, and does not block.
func (c *Connector) LastAnnounced(id peer.ID) time.Time {
	at, _ := c.announced.Peek(id)
	return at
}

// DialSource says what has led to the dial of a peer that is under way, as one of the FoundBy constants.
// A dial that was not noted goes to an address that another peer has named. DialSource may be called at any
// time, and does not block.
func (c *Connector) DialSource(id peer.ID) string {
	if source, ok := c.dialSources.Load(id); ok {
		return source.(string)
	}
	return FoundByPeer
}

// The ways in which the Connector finds a peer. They appear in the log and in the API.
const (
	FoundByMDNS      = "mdns"
	FoundByBootstrap = "bootstrap" // a bootstrap entry
	FoundByPeer      = "peer"      // another peer has named its address
	FoundByBook      = "book"      // the peer book
	FoundByConnect   = "connect"   // the user has given its address to the running node
)
