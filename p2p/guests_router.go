package p2p

import (
	"context"
	"errors"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/p2p/internal/guests"
)

var errGuest = errors.New("the peer is a guest")

// guestlessHost is a host for GossipSub that has no streams to or from guests. It holds the streams of a newcomer back
// until identify or the status shows what that peer is, which takes a round trip.
type guestlessHost struct {
	host.Host
	n    *Network
	done <-chan struct{} // closed when GossipSub ends
}

// NewStream implements host.Host.
func (h guestlessHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	if h.awaitKind(id) != nil {
		return nil, errGuest
	}
	return h.Host.NewStream(ctx, id, protocols...)
}

// SetStreamHandler implements host.Host.
func (h guestlessHost) SetStreamHandler(id protocol.ID, route network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(st network.Stream) {
		from := st.Conn().RemotePeer()
		if id == deflatedProtocol { // No default program speaks this protocol, so a node need not wait.
			if h.n.markRouted(from) {
				route(st)
			} else {
				_ = st.Reset()
			}
			return
		}
		guest := h.awaitKind(from)
		switch {
		case guest == nil:
			route(st)
		case h.n.server.admit():
			defer h.n.server.handlers.Done()
			guest.Read(st)
		default:
			_ = st.Reset()
		}
	})
}

// awaitKind waits until it is clear whether a peer is a guest. It returns nil if the peer belongs to GossipSub's router,
// or has left. That is decided within seconds, because a peer that is neither a guest nor answers the status is disconnected.
func (h guestlessHost) awaitKind(id peer.ID) *guests.Guest {
	n := h.n
	for {
		limit, _ := n.cfg.GuestLimit()
		n.mu.Lock()
		r, changed := n.remotes[id], n.changed.Next()
		var guest *guests.Guest
		isUndecided := false
		if r != nil {
			guest = r.guest
			isUndecided = guest == nil && limit > 0 && !r.isRouted && r.isStranger()
			r.isRouted = guest == nil && !isUndecided
		}
		n.mu.Unlock()
		if !isUndecided {
			return guest
		}
		select {
		case <-changed:
		case <-h.done:
			return nil
		}
	}
}

// markRouted gives a peer to GossipSub's router, and reports whether that is possible because it is no guest.
func (n *Network) markRouted(id peer.ID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.remotes[id]
	if r == nil {
		return true
	}
	r.isRouted = r.guest == nil
	return r.isRouted
}
