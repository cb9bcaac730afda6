// Package peerlist asks a peer for its member list, and explains why that list does not help a node. A running node and
// doctor both use it, so that they give the same reason and the same remedy.
package peerlist

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// timeout bounds the dial of Fetch.
const timeout = 20 * time.Second

// Fetch returns the list of a peer, or nil if it has none. It connects with the key of cfg, which the peer has to admit,
// but from a host of its own that answers no protocol. So the peer learns no more than from a refusal.
func Fetch(ctx context.Context, cfg p2p.HostConfig, from peer.AddrInfo, genesis chain.Hash) (*members.Document, error) {
	dialling, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	h, err := p2p.NewHost(cfg)
	if err != nil {
		return nil, err
	}
	defer func() { _ = h.Close() }()
	for _, served := range h.Mux().Protocols() {
		h.RemoveStreamHandler(served)
	}
	if err := h.Connect(dialling, from); err != nil {
		return nil, err
	}
	return members.Ask(ctx, h, from.ID, genesis)
}

// Explain says why the node self does not admit a peer even with that peer's list, and what its operator can do.
// theirs is nil if the peer has no list.
func Explain(self chain.Address, own, theirs *members.Document) (problem, fix string) {
	switch {
	case theirs == nil:
		return problems.NotListed + ", and has no list of its own", problems.NameAnother
	case theirs.Owner != own.Owner && theirs.Owner == self: // Nobody else could invite it.
		return problems.NotListed + ", and its own list names this node as the owner",
			"if this node was restored from a backup that is older than its ownership, " + problems.ForgetList
	case theirs.Owner != own.Owner:
		return fmt.Sprintf("%s, and its own list is signed by %s, whom this node does not know as the owner", problems.NotListed, theirs.Owner),
			"if the owner has changed while this node was away, " + problems.NewInvitation
	}
	return problems.NotListed + ", which is at least as new as its own", problems.NameAnother
}
