package node

const upgradeFix = "install the release that the validators run, which lp2pnode peers shows, and restart the node (lp2pnode help upgrading). " +
	"If it has that release already, stop it and run lp2pnode chain verify"

// needsUpgrade returns why this program cannot follow its chain any more, or "" (protocol §10). It never blocks.
func (n *Node) needsUpgrade() string {
	if n.net.Outdated() == nil {
		return ""
	}
	return "this node needs an upgrade, because the validators have finalized blocks under rules that it does not know"
}
