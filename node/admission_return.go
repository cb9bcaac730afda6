package node

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/node/members"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// A member that was away has an old list, which may have none of today's nodes. It then refuses the
// very peers that could give it the new list. So it asks those that its operator has named.

// fetchListTimeout bounds the dial and the exchange of fetchList.
const fetchListTimeout = 20 * time.Second

// resolveRefusal implements bootstrap.Config.ResolveRefusal.
func (a *Admission) resolveRefusal(ctx context.Context, refused peer.AddrInfo) (problem, fix string) {
	known := a.members.Document()
	switch {
	case a.members.Admits(refused.ID):
		return "", ""
	case known == nil:
		return "this node has no member list yet, so it admits only its bootstrap peers", problems.NameMember
	case !a.node.connector.Configured(refused.ID):
		return problems.NotListed, problems.NameNewMember
	}
	theirs, err := a.fetchList(ctx, refused)
	if err != nil {
		return fmt.Sprintf("%s, and has not handed over its own (%s)", problems.NotListed, bootstrap.Reason(err)),
			"if that repeats, it does not admit this node either: " + problems.NewInvitation
	}
	if theirs == nil {
		return problems.NotListed + ", and has no list of its own", problems.NameAnother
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
	switch {
	case a.members.Admits(refused.ID):
		return "", ""
	case theirs.Owner != own.Owner && theirs.Owner == a.node.key.address: // Nobody else could invite it.
		return problems.NotListed + ", and its own list names this node as the owner",
			"if this node was restored from a backup that is older than its ownership, " + problems.ForgetList
	case theirs.Owner != own.Owner:
		return fmt.Sprintf("%s, and its own list is signed by %s, whom this node does not know as the owner", problems.NotListed, theirs.Owner),
			"if the owner has changed while this node was away, " + problems.NewInvitation
	}
	return problems.NotListed + ", which is at least as new as its own", problems.NameAnother
}

// fetchList asks a peer for its list. It connects with the node's key, which the peer has to admit, but from a
// host of its own that answers no protocol. So the peer learns no more than from a refusal.
func (a *Admission) fetchList(ctx context.Context, from peer.AddrInfo) (*members.Document, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchListTimeout)
	defer cancel()
	cfg := &a.node.cfg
	h, err := p2p.NewHost(p2p.HostConfig{Key: a.node.key.Libp2p(), Reach: cfg.Reach && cfg.Libp2p == nil, Options: cfg.Libp2p})
	if err != nil {
		return nil, err
	}
	defer func() { _ = h.Close() }()
	for _, served := range h.Mux().Protocols() {
		h.RemoveStreamHandler(served)
	}
	if err := h.Connect(ctx, from); err != nil {
		return nil, err
	}
	return members.Ask(ctx, h, from.ID, cfg.rules.Genesis().Hash)
}
