package p2p

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

// A peer counts as found by whatever has led to its first connection with a handshake since the node's start. If the
// peer has dialled, that is FoundByInbound, and otherwise it is the source of this node's dial. Nothing that happens
// later changes the answer, so the log needs to state it only once.

// maxFound is of how many peers the node remembers how it has found them. It forgets first those whose last
// connection is the oldest, and finds them anew if they return.
const maxFound = 4096

// foundBy returns how the node has found a peer that is just connecting in this direction, or "" if that is unknown.
func (n *Network) foundBy(id peer.ID, direction string) string {
	if by, ok := n.found.Get(id); ok {
		return by
	}
	if direction == inbound {
		return FoundByInbound
	}
	return n.discovery.DialSource(id)
}

// FoundByInbound is the FoundBy of a peer that has dialled the node. Discovery names the other ways.
const FoundByInbound = "inbound"

// Discovery is what a Network needs of package bootstrap. No method blocks.
type Discovery interface {
	// DialSource says what has led to the dial of a peer that is under way, or returns "".
	DialSource(peer.ID) string
	// IsOnlyAnnounced reports whether mDNS is the only reason for the dial of a peer that is under way.
	IsOnlyAnnounced(peer.ID) bool
	// WasAnnounced reports whether mDNS has announced a peer.
	WasAnnounced(peer.ID) bool
	// LastAnnounced returns when mDNS last announced a peer, or zero if it has said goodbye since.
	LastAnnounced(peer.ID) time.Time
}

// SetDiscovery must be called before the host listens or dials. It is no argument of New, because
// discovery in turn needs the Network.
func (n *Network) SetDiscovery(d Discovery) { n.discovery = d }

// noDiscovery is that of a Network whose owner dials by itself.
type noDiscovery struct{}

func (noDiscovery) DialSource(peer.ID) string       { return "" }
func (noDiscovery) IsOnlyAnnounced(peer.ID) bool    { return false }
func (noDiscovery) WasAnnounced(peer.ID) bool       { return false }
func (noDiscovery) LastAnnounced(peer.ID) time.Time { return time.Time{} }

// WasAnnounced reports whether mDNS has announced a peer.
func (n *Network) WasAnnounced(id peer.ID) bool { return n.discovery.WasAnnounced(id) }
