package p2p

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// Kind says what a peer has turned out to be.
type Kind int

// The kinds of peer. Only nodes are the network, because no missed block can come from the others.
const (
	KindUnknown Kind = iota // it has sent no status of this chain, or has been banned since
	KindNode                // it answers the status, and serves blocks
	KindReader              // it answers the status and takes part in gossip, but has no chain; see peers_readers.go
	KindGuest               // it is a libp2p program that knows only the topics; see guests.go
)

// HasStatus reports whether a peer of this kind has completed the handshake, in which its status has shown the genesis
// of this chain.
func (k Kind) HasStatus() bool { return k == KindNode || k == KindReader }

// kind returns what a connected peer is now. One with a status counts as a node until libp2p has identified it. The
// caller holds mu.
func (r *remote) kind() Kind {
	switch {
	case r.guest != nil:
		return KindGuest
	case !r.handshaked:
		return KindUnknown
	case r.n.lacksChain(r.ID):
		return KindReader
	}
	return KindNode
}

// Nodes returns the connected nodes. Whatever asks whether this node has a network, or wants anything of the chain
// from it, uses these peers.
func (n *Network) Nodes() []peer.ID { return slices.DeleteFunc(n.NodesAndReaders(), n.lacksChain) }

// NodesAndReaders returns the connected peers whose status has shown the genesis of this chain. These are the peers
// that users see counted.
func (n *Network) NodesAndReaders() []peer.ID {
	n.mu.Lock()
	defer n.mu.Unlock()
	ids := make([]peer.ID, 0, len(n.remotes))
	for id, r := range n.remotes {
		if r.handshaked {
			ids = append(ids, id)
		}
	}
	return ids
}

// CountPeers returns how many peers of each kind are connected.
func (n *Network) CountPeers() map[Kind]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	counts := map[Kind]int{}
	for _, r := range n.remotes {
		counts[r.kind()]++
	}
	return counts
}

// LacksChain reports whether a connected peer is known to be a reader or a guest. It does not block.
func (n *Network) LacksChain(id peer.ID) bool {
	return n.lacksChain(id) || n.isGuest(id) // A guest may lack identify.
}

// IsConnectedNode reports whether the peer is a node, and has not disconnected.
func (p Peer) IsConnectedNode() bool { return p.Kind == KindNode && p.DisconnectedAt.IsZero() }
