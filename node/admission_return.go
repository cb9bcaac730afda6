package node

import (
	"context"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node/internal/peerlist"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// A member that was away has an old list, which may have none of today's nodes. It then refuses the
// very peers that could give it the new list. So it asks those that its operator has named.

// resolveRefusal implements the wire ResolveRefusal of bootstrap.Config.
func (a *Admission) resolveRefusal(ctx context.Context, refused peer.AddrInfo) (problem, fix string) {
	known := a.members.Document()
	switch {
	case a.members.Admits(refused.ID):
		return "", ""
	case known == nil:
		return "this node has no member list yet, so it admits only its bootstrap peers", problems.NameMember
	case !a.node.isNamedByUser(refused.ID):
		return problems.NotListed, problems.NameNewMember
	}
	cfg := &a.node.cfg
	asOwnNode := p2p.HostConfig{Key: a.node.key.Libp2p(), Reach: cfg.Reach && cfg.Libp2p == nil, Options: cfg.Libp2p}
	theirs, err := peerlist.Fetch(ctx, asOwnNode, refused, cfg.rules.Genesis().Hash)
	if err != nil {
		return fmt.Sprintf("%s, and has not handed over its own (%s)", problems.NotListed, bootstrap.Reason(err)),
			"if that repeats, it does not admit this node either: " + problems.NewInvitation
	}
	if theirs == nil {
		return peerlist.Explain(a.node.key.address, known, nil)
	}
	if err := a.members.Offer(theirs); err != nil {
		return fmt.Sprintf("%s, and its list cannot be taken: %v", problems.NotListed, err), "check the disk of the data directory"
	}
	own := a.members.Document()
	a.otherOwners.Delete(refused.ID)
	if theirs.Owner != own.Owner {
		a.otherOwners.Store(refused.ID, nil)
	}
	if own != known {
		a.node.log.Info("took a newer member list from a bootstrap peer", "peer", refused.ID, "version", own.Version)
	}
	if a.members.Admits(refused.ID) {
		return "", ""
	}
	return peerlist.Explain(a.node.key.address, own, theirs)
}
