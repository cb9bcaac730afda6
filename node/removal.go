package node

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// removalEvery limits how often a busy chain makes the node look for its own removal.
const removalEvery = time.Second

// whyRemoved says that the validators have removed this member's organisation, or returns "". It returns "" while the
// others still need the node as a validator or as the owner. It reads the tip, because the members may disconnect the
// node before it sees that block become final. A store that cannot be read has its own check.
func (n *Node) whyRemoved() string {
	if n.cfg.Params.Organisations == nil || n.admission.isOpen() || n.admission.ownsGroup() {
		return ""
	}
	system, err := chain.ReadSystemAccount(n.store.Account)
	if err != nil {
		return ""
	}
	_, name, _ := strings.Cut(n.cfg.Agent, " ")
	own := cmp.Or(n.admission.founderOf(n.key.address), name)
	if key, known := system.Organisations[own]; !known || key != "" {
		return ""
	}
	if validators, err := chain.ReadValidators(n.store.Account); err != nil || validators[n.key.address] > 0 {
		return ""
	}
	return problems.RemovedDetail(own)
}

// reportRemoval warns once of the removal of the node's organisation.
func (n *Node) reportRemoval() {
	why := n.whyRemoved()
	wasRemoved := n.admission.isRemoved.Swap(why != "")
	if why != "" && !wasRemoved {
		n.log.Warn("removed from the ledger", "reason", why, "fix", problems.RemovedFix)
	}
}

// watchRemoval calls reportRemoval after the chain has changed, until ctx ends.
func (n *Node) watchRemoval(ctx context.Context) {
	for waits.Sleep(ctx, removalEvery) {
		changed := n.ledger.Changed()
		n.reportRemoval()
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}
