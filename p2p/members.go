package p2p

import (
	"context"
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"
)

// With Config.MembersOnly, blocks, transactions and votes leave this node only over a connection whose other end has shown
// the member list, because a node without the list would pass them on to everybody. A reader needs no list, since it serves
// nobody. The proof counts for one connection and not for the peer, whose key may come back on an empty disk while the old
// connection still seems open. Statuses are exchanged with every admitted peer, so that it knows that it is behind.

// NoteMemberList takes the outcome of an exchange of member lists over a connection. failure is nil if the other end has
// shown the list, which then counts until the connection ends. Otherwise its text is the answer to the peer's requests.
func (n *Network) NoteMemberList(c network.Conn, failure error) {
	n.mu.Lock()
	before, isKnown := n.listFailures[c]
	if c.IsClosed() || isKnown && before == nil {
		n.mu.Unlock()
		return
	}
	n.listFailures[c] = failure
	if !isKnown || failure == nil {
		n.notifyLocked()
	}
	r := n.remotes[c.RemotePeer()]
	n.mu.Unlock()
	if isKnown && failure == nil && r != nil { // GossipSub's first stream was refused.
		r.ensureGossip()
	}
}

// whyWithheld returns why the chain must not be sent over a connection, or nil. isKnown is false until the first exchange
// of member lists has ended. The caller holds mu.
func (n *Network) whyWithheld(c network.Conn) (isKnown bool, why error) {
	why, isKnown = n.listFailures[c]
	if errors.Is(why, multistream.ErrNotSupported[protocol.ID]{}) && n.lacksChain(c.RemotePeer()) {
		return true, nil
	}
	return isKnown, why
}

// awaitMemberList returns nil if the chain may be sent over a connection. For a new connection, it waits for the exchange
// of member lists, which runs beside that of the statuses.
func (n *Network) awaitMemberList(ctx context.Context, c network.Conn) error {
	if !n.cfg.MembersOnly {
		return nil
	}
	for {
		n.mu.Lock()
		isKnown, why := n.whyWithheld(c)
		changed := n.changed.Next()
		n.mu.Unlock()
		if isKnown {
			return why
		}
		if c.IsClosed() {
			return network.ErrNoConn
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// isWithheld reports whether a peer is known to get the chain over none of its connections.
func (n *Network) isWithheld(id peer.ID) bool {
	if !n.cfg.MembersOnly {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.remotes[id]
	return r != nil && !slices.ContainsFunc(r.conns, func(c network.Conn) bool {
		_, why := n.whyWithheld(c)
		return why == nil
	})
}

// membersHost is a host for GossipSub, which sends messages only over the streams that it has opened.
type membersHost struct {
	host.Host
	n *Network
}

// NewStream implements host.Host.
func (h membersHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	st, err := h.Host.NewStream(ctx, id, protocols...)
	if err != nil {
		return nil, err
	}
	if err := h.n.awaitMemberList(ctx, st.Conn()); err != nil {
		_ = st.Reset()
		return nil, err
	}
	return st, nil
}
