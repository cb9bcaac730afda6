package p2p

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
)

// A reader is a program that answers the status and takes part in gossip, but has no chain, like examples/subscribe.
// It is listed and counted like any peer. But no missed block can come from it, so only the other peers, which are
// nodes, show that this node is part of a network.

// lacksChain reports whether libp2p has identified a connected peer, and the peer does not offer sync, as every release
// does. The agent cannot decide that, because a program that embeds a node chooses its own. Nor can a refused
// request, because a node that is starting, busy or damaged refuses some.
func (n *Network) lacksChain(id peer.ID) bool {
	return !supports(n.host, id, syncProtocol) && n.isIdentified(id)
}

// isIdentified reports whether the peerstore has the result of libp2p's identify, which stores even an empty agent.
func (n *Network) isIdentified(id peer.ID) bool {
	_, err := n.host.Peerstore().Get(id, "AgentVersion")
	return err == nil
}

// nodes returns the peers of Handshaked that are not readers.
func (n *Network) nodes() []peer.ID { return slices.DeleteFunc(n.Handshaked(), n.lacksChain) }

// hasMetNetwork implements the wire HasMetNetwork. The status of a reader can overtake its identify, so a peer that
// is not identified counts only after a moment. The protocol allows a node to lack identify.
func (n *Network) hasMetNetwork() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, r := range n.remotes {
		skipsIdentify := !n.isIdentified(id) && n.cfg.Now().Sub(r.Connected) >= handshakeTimeout
		isNode := supports(n.host, id, syncProtocol) || skipsIdentify
		if r.Handshaked && (isNode || n.cfg.Configured(id)) {
			return true
		}
	}
	return false
}
