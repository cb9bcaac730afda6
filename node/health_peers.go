package node

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/bootstrap"
)

func checkPeers(n *Node) Check {
	connected := len(n.net.Handshaked())
	switch {
	case n.admission.ignoredList.Load() && n.admission.isOpen():
		return failed("peers", "restart the node with --members-only", "its bootstrap peer belongs to a permissioned network, but this node serves the chain to everybody").withCode("group_open")
	case n.admission.members.Waiting() && connected > 0 && n.cfg.Now().Sub(n.started) > minStuckAge:
		return failed("peers", "give the address of a member with --bootstrap; if the network has no owner yet, start one node once without --bootstrap", "%d connected, but none has sent the member list", connected).withCode("no_member_list")
	case connected > 0:
		return passed("peers", "%d connected", connected)
	case n.connector.HasEntries() && lacksRecovery(n):
		return failed("peers", recoveryFix, "none connected; %s", unknownRecovery).withCode("no_peers")
	case n.connector.HasEntries():
		return failed("peers", "run lp2pnode peers: it says why the bootstrap addresses fail. If they close the connection, their network may admit only members: ask for an invitation", "none connected").withCode("no_peers")
	}
	if c := checkRemembered(n); !c.OK { // they may be off by design, so the node stays ready
		return passed("peers", "%s", c.Detail)
	}
	if missing := n.MissingPeers(); len(missing) > 0 {
		return passed("peers", "none connected, and %d not reached: %s", len(missing), missing[0].Error)
	}
	return passed("peers", "none connected: no other node of this chain has been found")
}

// checkRemembered fails while a node without bootstrap entries reaches none of the peers that it remembers.
func checkRemembered(n *Node) Check {
	cutOff, _ := n.CutOff()
	if problem, fix := n.connector.Isolation(); problem != "" && cutOff != "" && !n.connector.HasEntries() {
		if cutOff == "remembered_unreachable" {
			fix = "lp2pnode peers shows why; give a current address with --bootstrap, or run lp2pnode peers forget all if they have left for good"
		}
		return failed("peers", fix, "%s", problem).withCode("remembered_unreachable")
	}
	return passed("peers", "no remembered peer is missed")
}

// checkReportedDuplicate fails while a peer says that another node runs with this node's key.
func checkReportedDuplicate(n *Node) Check {
	if report := n.connector.ReportedDuplicate(); report != "" {
		return failed("identity", "if this data directory was copied, stop the copy and move node.key out of it", "%s", report).withCode("duplicate_reported")
	}
	return passed("identity", "no peer reports another node with this node's key")
}

// MissingPeers returns the peers that the node wants and has failed to reach, the most important first.
func (n *Node) MissingPeers() []bootstrap.MissingPeer {
	members := n.admission.members
	return slices.DeleteFunc(n.connector.Missing(), func(m bootstrap.MissingPeer) bool {
		return m.ID != "" && !members.Waiting() && !members.Admits(m.ID)
	})
}

// Interfaces returns the state of mDNS on each network interface, or nil if the node does not use mDNS.
func (n *Node) Interfaces() []bootstrap.Interface { return n.connector.Interfaces() }

// ForgetPeers makes a running node forget a remembered peer that is not connected, or all such peers
// if id is "". It returns the forgotten ones. Validators and the peers of bootstrap entries stay.
func (n *Node) ForgetPeers(ctx context.Context, id peer.ID) ([]peer.ID, error) {
	select {
	case <-n.ready:
		return n.connector.Forget(ctx, id)
	default:
		return nil, nil
	}
}
