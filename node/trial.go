package node

import (
	"bytes"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/group/trial"
)

// isProvisional reports whether the node is on the built-in chain only because of a time-out.
func (n *Node) isProvisional() bool {
	return trial.IsMarked(n.cfg.FS, n.cfg.dir) && bytes.Equal(n.cfg.Params.Canonical(), LANParams().Canonical())
}

// restartJoins reports whether the next start asks this peer for a chain that replaces the node's own.
func (n *Node) restartJoins(id peer.ID) bool {
	hasMemberList := n.admission.members.Document() != nil
	return n.connector.Configured(id) && n.isProvisional() && !hasMemberList
}

// keepTrial removes the mark of package trial, because the user has written to the chain through this node.
func (n *Node) keepTrial() {
	if n.cfg.Params.ChainID != LANParams().ChainID { // This saves other chains a look at the disk for each request.
		return
	}
	if err := trial.Unmark(n.cfg.FS, n.cfg.dir); err != nil {
		n.log.Warn("cannot note that the node stays on this chain", "error", err, "fix", "remove "+n.cfg.path(trial.MarkName))
	}
}
