package node

func checkPeers(n *Node) Check {
	connected := len(n.net.Handshaked())
	switch {
	case n.admission.ignoredList.Load() && n.admission.isOpen():
		return failed("peers", "restart the node with --members-only", "its bootstrap peer belongs to a permissioned network, but this node serves the chain to everybody").withCode("group_open")
	case n.admission.members.Waiting() && connected > 0 && n.cfg.Now().Sub(n.started) > minStuckAge:
		return failed("peers", "give the address of a member with --bootstrap; if the group has no owner yet, start one node once without --bootstrap", "%d connected, but none has sent the member list", connected).withCode("no_member_list")
	case connected > 0:
		return passed("peers", "%d connected", connected)
	case n.connector.HasEntries() && lacksRecovery(n):
		return failed("peers", recoveryFix, "none connected; %s", unknownRecovery).withCode("no_peers")
	case n.connector.HasEntries():
		return failed("peers", "run lp2pnode peers: it says why the bootstrap addresses fail. If they close the connection, their group may admit only members: ask for an invitation", "none connected").withCode("no_peers")
	}
	if c := checkRemembered(n); !c.OK { // they may be off by design, so the node stays ready
		return passed("peers", "%s", c.Detail)
	}
	return passed("peers", "none connected: no other node of this chain is running")
}

// checkRemembered fails while a node without bootstrap entries reaches none of the peers that it remembers.
func checkRemembered(n *Node) Check {
	if problem, fix := n.connector.Isolation(); problem != "" && !n.connector.HasEntries() {
		return failed("peers", fix, "%s", problem).withCode("remembered_unreachable")
	}
	return passed("peers", "no remembered peer is missed")
}
