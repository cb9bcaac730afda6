package node

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/bootstrap"
)

// MissingPeers returns the peers that the node wants and has failed to reach, the most important first.
// It leaves out former members.
func (n *Node) MissingPeers() []bootstrap.MissingPeer {
	members := n.admission.members
	isAlone := len(n.net.Nodes()) == 0
	return slices.DeleteFunc(n.connector.Missing(), func(m bootstrap.MissingPeer) bool {
		_, hasOtherOwner := n.admission.otherOwners.Load(m.ID)
		if m.Source == bootstrap.SourceBootstrap && (isAlone || hasOtherOwner) { // This node's own list may be the old one.
			return false
		}
		return m.ID != "" && !members.Waiting() && !members.Admits(m.ID)
	})
}

// Interfaces returns the state of mDNS on each network interface, or nil if the node does not use mDNS.
func (n *Node) Interfaces() []bootstrap.Interface { return n.connector.Interfaces() }

// ForgetPeers makes a running node forget a remembered peer that is not connected, or all such peers
// if id is "". It returns the forgotten ones. Validators and the peers of bootstrap entries stay.
func (n *Node) ForgetPeers(ctx context.Context, id peer.ID) ([]peer.ID, error) {
	if !n.isRunning() {
		return nil, nil
	}
	return n.connector.Forget(ctx, id)
}

// ConnectPeer dials an address once, and returns the peers there that have completed the handshake. If there is
// none, the error is a *bootstrap.ConnectError. It blocks for less than 30 seconds.
func (n *Node) ConnectPeer(ctx context.Context, entry bootstrap.Entry) ([]peer.ID, error) {
	if !n.isRunning() {
		return nil, &bootstrap.ConnectError{Problem: "this node has not started its network yet", Fix: "try again in a moment"}
	}
	return n.connector.Connect(ctx, entry)
}

// isNamedByUser reports whether a bootstrap entry leads to a peer, or ConnectPeer is dialling it.
func (n *Node) isNamedByUser(id peer.ID) bool {
	return n.connector.Configured(id) || n.connector.DialSource(id) == bootstrap.FoundByConnect
}

// hasOtherValidator reports whether the chain has a validator besides this node.
func (n *Node) hasOtherValidator() bool {
	return slices.ContainsFunc(n.validatorIDs(), func(id peer.ID) bool { return id != n.host.ID() })
}
