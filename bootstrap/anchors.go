package bootstrap

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Strangers can take all outbound slots during a short outage of the honest peers, and a node with enough peers would
// then hardly dial those again. So the first outbound peers become anchors, which outlast an outage and a restart. A node
// dials its anchors before all other peers and even in a crowd, and neither prunes them nor evicts them from its book.
//
// An anchor needs no outbound slot, so it never takes one from the peers that a bootstrap peer has suggested.
const (
	maxAnchors       = 2
	maxAnchorAbsence = 7 * 24 * time.Hour
	anchorTag        = "lp2p-anchor"
)

// hasPriority reports whether a peer is dialled and stays in the book however many others there are.
func (p *knownPeer) hasPriority() bool { return p.required() || p.anchor }

// keepAnchors updates the anchors, and protects their connections.
func (c *Connector) keepAnchors(now time.Time) {
	before := c.book.anchors
	c.book.updateAnchors(c.outbound, c.cfg.Network.Banned, now)
	for _, id := range before {
		if !slices.Contains(c.book.anchors, id) {
			c.host.ConnManager().Unprotect(id, anchorTag)
		}
	}
	for _, id := range c.book.anchors {
		c.host.ConnManager().Protect(id, anchorTag)
	}
}

// updateAnchors drops the anchors that are forgotten, banned or absent for too long, and gives the free places to
// the first outbound peers.
func (b *peerBook) updateAnchors(outbound []peer.ID, isBanned func(peer.ID) bool, now time.Time) {
	var anchors []peer.ID
	for _, id := range slices.Concat(b.anchors, outbound) {
		p := b.peers[id]
		if p == nil || slices.Contains(anchors, id) {
			continue
		}
		// This node itself may have been off for that long, so a dial has to fail first.
		hasLeft := now.Sub(p.Seen) > maxAnchorAbsence && p.failures > 0
		isEligible := p.isRemembered() && !hasLeft && !isBanned(id)
		p.anchor = isEligible && len(anchors) < maxAnchors
		if p.anchor {
			anchors = append(anchors, id)
		}
	}
	if !slices.Equal(anchors, b.anchors) {
		b.anchors = anchors
		b.changed = true
	}
}
