package node

// checkStore fails from the first damage that a read has met until the repair is complete.
func checkStore(n *Node) Check {
	if aside := n.repairs.aside.Load(); aside != nil {
		return failed("store", n.refetchAdvice(aside), "%s", n.Refetching()).withCode("store_refetching")
	}
	if damage := n.store.Damage(); damage != nil {
		state, fix := n.repairs.describe()
		return failed("store", fix, "%v; %s", damage, state).withCode("store_damaged")
	}
	tip := n.ledger.Tip().Tip
	if _, err := n.store.RawHeader(tip.Hash); err != nil {
		return failed("store", "read the node's log, and restart the node", "cannot read the tip: %v", err).withCode("store_unreadable")
	}
	return passed("store", "the tip is at %d", tip.Height)
}
