package p2p

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/wiring"
	"github.com/lp2pnode/lp2pnode/internal/wiring/peerwiring"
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
		return peerwiring.FoundByInbound
	}
	return wiring.Of(n).DialSource(id)
}
