package node

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// isProvisional reports whether the node is on the built-in chain only because of a time-out.
func (n *Node) isProvisional() bool {
	if n.cfg.Params.ChainID != LANParams().ChainID { // This saves other chains a look at the disk for each request.
		return false
	}
	isMarked := n.cfg.Provisional || trial.IsMarked(n.cfg.FS, n.cfg.dir)
	return isMarked && bytes.Equal(n.cfg.Params.Canonical(), LANParams().Canonical())
}

// awaitsChain reports whether the user has asked for the chain of a bootstrap peer, and nothing shows that the trial is
// that chain. Anybody on the LAN can read the trial, so the user's transactions must stay out of it.
func (n *Node) awaitsChain() bool {
	if !n.isProvisional() || !n.connector.HasEntries() {
		return false
	}
	hasMemberList := n.admission.members.Document() != nil
	return !hasMemberList && !n.hasMetBootstrapPeer.Load() && !n.hasBootstrapPeer()
}

// hasBootstrapPeer reports whether a bootstrap peer is connected, and has shown the genesis hash of this node's chain.
func (n *Node) hasBootstrapPeer() bool {
	return slices.ContainsFunc(n.net.Nodes(), n.connector.Configured)
}

// watchTrial notes when a bootstrap peer turns out to be on a provisional trial too, which still holds after it has left.
func (n *Node) watchTrial(ctx context.Context) {
	for tick := time.Tick(time.Second); n.isProvisional(); {
		if n.hasBootstrapPeer() {
			n.hasMetBootstrapPeer.Store(true)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
	}
}

// errAwaitsChain refuses a transaction while awaitsChain holds.
func (n *Node) errAwaitsChain() error {
	stay := "run lp2pnode chain use " + input.Quote(n.cfg.DataDir)
	if n.cfg.DataDir == "" {
		stay = "start it without bootstrap peers"
	}
	return fmt.Errorf("%w: this node is on the public chain lan only because no bootstrap peer has handed out its chain: "+
		"restart it when that peer is up, or with that chain's genesis file; to write to lan, %s", chain.ErrInvalidState, stay)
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
