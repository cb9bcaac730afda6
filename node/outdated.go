package node

const upgradeFix = "install the release that the validators run, which lp2pnode peers shows, and restart the node (lp2pnode help upgrading). " +
	"If it has that release already, stop it and run lp2pnode chain verify"
