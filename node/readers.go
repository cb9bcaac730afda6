package node

import (
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/p2p"
)

// connectedNodes returns the connected peers of this chain, without the readers, which have no chain. Whatever asks
// whether the node has a network, or wants blocks from it, uses these peers.
func (n *Node) connectedNodes() []peer.ID { return n.net.Nodes() }

// isNode reports whether a peer of Network.Peers, which may have left, has shown itself to be a node of this chain.
func (n *Node) isNode(p p2p.Peer) bool { return p.Handshaked && !p.IsReader }

// noNodesText describes a node for which connectedNodes is empty. Its status may still count some peers.
func (n *Node) noNodesText() string {
	if len(n.net.Handshaked()) > 0 {
		return "it has no peers with a chain"
	}
	return "it has no peers"
}
