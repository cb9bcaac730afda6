package node

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/group/trial"
)

// trialPoll is how often a node on a marked trial looks at its mempool and its member list, which do not notify.
const trialPoll = time.Second

// isProvisional reports whether the node is on the built-in chain only because of a time-out.
func (n *Node) isProvisional() bool {
	return trial.IsMarked(n.cfg.FS, n.cfg.dir) && bytes.Equal(n.cfg.Params.Canonical(), LANParams().Canonical())
}

// restartJoins reports whether the next start asks this peer for a chain that replaces the node's own.
func (n *Node) restartJoins(id peer.ID) bool { return n.connector.Configured(id) && n.isProvisional() }

// watchTrial removes the mark of package trial as soon as the node's chain turns out to be wanted. It returns then,
// or when ctx ends.
func (n *Node) watchTrial(ctx context.Context) {
	var searched uint64
	for tick := time.Tick(trialPoll); n.isProvisional(); {
		peersChanged := n.net.Changed()
		tip, hasTransaction, err := trial.FindTransaction(n.store, searched)
		if err == nil { // After a reorg or damage, the next try searches the same blocks.
			searched = tip
		}
		isUsed := hasTransaction || n.ledger.Pool().Len() > 0 || n.admission.members.Document() != nil
		if isUsed || slices.ContainsFunc(n.net.Handshaked(), n.connector.Configured) {
			break
		}
		select {
		case <-ctx.Done():
			return
		case <-peersChanged:
		case <-tick:
		}
	}
	if err := trial.Unmark(n.cfg.FS, n.cfg.dir); err != nil {
		n.log.Warn("cannot note that the node stays on this chain", "error", err, "fix", "remove "+n.cfg.path(trial.MarkName))
	}
}
