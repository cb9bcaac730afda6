package bootstrap

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Neighbours do not replace distant peers. All nodes of a LAN know each other, so it does not matter which of them connect.
// A peer on another network may be in one book only, and may be unable to dial in. So a node keeps dialling the peers that
// mDNS does not announce, however many neighbours it has, until it is connected to maxOutbound of them.

// isDistant reports whether mDNS has never announced a peer, or whether that peer was still connected long after its last
// announcement, as it is once a laptop has been carried to another network. A neighbour that has left is not distant.
func (c *Connector) isDistant(id peer.ID) bool {
	announced, wasAnnounced := c.announced.Peek(id)
	p := c.book.peers[id]
	hasMovedAway := p != nil && !announced.IsZero() && p.Seen.Sub(announced) > longWait
	return !wasAnnounced || hasMovedAway
}

func (c *Connector) lacksDistantPeers() bool {
	connected := 0
	for _, id := range c.onlyNodes(c.host.Network().Peers()) {
		if c.isDistant(id) {
			connected++
		}
	}
	return connected < maxOutbound
}

// distantWait returns the limit of the wait after a failed dial of a distant peer. It is a quarter of that peer's absence,
// whereas a wait that only doubles would make an outage last up to twice as long.
func (p *knownPeer) distantWait(now time.Time) time.Duration {
	return min(max(now.Sub(p.Seen)/4, shortWait), longWait)
}
