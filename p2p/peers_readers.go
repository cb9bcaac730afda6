package p2p

import (
	"slices"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A reader is a program that answers the status and takes part in gossip, but has no chain, like examples/subscribe.
// It is listed and counted like any peer. But no missed block can come from it, so only the other peers, which are
// nodes, show that this node is part of a network.

// lacksChain reports whether libp2p has identified a connected peer, and the peer does not offer sync, as every node
// does. The agent cannot decide that, because a program that embeds a node chooses its own. Nor can a refused
// request, because a node that is starting, busy or damaged refuses some.
func (n *Network) lacksChain(id peer.ID) bool {
	return n.isIdentified(id) && !n.offersSync(id) // in this order, because identify stores the agent after the protocols
}

// offersSync reports whether identify has listed sync for a connected peer. The peerstore has only the latest list, which
// may be that of a reader with the key of a running node, so an earlier list counts while its connection lasts.
func (n *Network) offersSync(id peer.ID) bool {
	hasListedSync := func(c network.Conn) bool {
		_, found := n.syncConns.Load(c)
		return found
	}
	return supports(n.host, id, syncProtocol) || slices.ContainsFunc(n.host.Network().ConnsToPeer(id), hasListedSync)
}

// noteSync remembers whether the identify of a connection lists sync.
func (n *Network) noteSync(e event.EvtPeerIdentificationCompleted) {
	n.mu.Lock() // so that disconnected cannot come between the question and the entry
	defer n.mu.Unlock()
	if slices.Contains(e.Protocols, syncProtocol) && !e.Conn.IsClosed() {
		n.syncConns.Store(e.Conn, nil)
	} else {
		n.syncConns.Delete(e.Conn)
	}
}

// isIdentified reports whether the peerstore has the result of libp2p's identify, which stores even an empty agent.
func (n *Network) isIdentified(id peer.ID) bool {
	_, err := n.host.Peerstore().Get(id, agentKey)
	return err == nil
}

// identifiedAgent returns the agent that a peer has told libp2p, or "".
func (n *Network) identifiedAgent(id peer.ID) string {
	stored, _ := n.host.Peerstore().Get(id, agentKey)
	agent, _ := stored.(string)
	return agent
}

const agentKey = "AgentVersion" // in the peerstore

// HasMetNetwork reports whether a peer with a status is known to be a node, or was named by the user. The status of a
// reader can overtake its identify, so a peer that is not identified counts only after a moment. The protocol allows a
// node to lack identify.
func (n *Network) HasMetNetwork() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, r := range n.remotes {
		skipsIdentify := !n.isIdentified(id) && n.cfg.Now().Sub(r.Connected) >= handshakeTimeout
		isNode := n.offersSync(id) || skipsIdentify
		if r.handshaked && (isNode || n.cfg.Configured(id)) {
			return true
		}
	}
	return false
}
