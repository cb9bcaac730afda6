package node

func checkPeers(n *Node) Check {
	connected := len(n.net.Handshaked())
	switch {
	case n.admission.ignoredList.Load() && n.admission.isOpen():
		return failed("peers", "restart the node with --members-only", "its bootstrap peer belongs to a closed group, but this node serves the chain to everybody")
	case n.admission.members.Waiting() && connected > 0 && n.cfg.Now().Sub(n.started) > minStuckAge:
		return failed("peers", "give the address of a member with --bootstrap; if the group has no owner yet, start one node once without --bootstrap", "%d connected, but none has sent the member list", connected)
	case connected > 0:
		return passed("peers", "%d connected", connected)
	case n.connector.HasEntries():
		return failed("peers", "run lp2pnode peers: it says why the bootstrap addresses fail. If they close the connection, their group may admit only members: ask for an invitation", "none connected")
	}
	return passed("peers", "none connected: no other node of this chain is running")
}
