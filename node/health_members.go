package node

import "strings"

// checkOpenMembers fails if members of this node's group admit everybody.
func checkOpenMembers(n *Node) Check {
	var open []string
	for _, id := range n.admission.members.OpenPeers() {
		open = append(open, id.String())
	}
	if open == nil {
		return passed("members", "no member is known to admit everybody")
	}
	return failed("members", "ask their operators to restart them with --members-only and --bootstrap; lp2pnode peers shows their names",
		"these members serve the chain to everybody: %s", strings.Join(open, ", ")).withCode("member_open")
}
