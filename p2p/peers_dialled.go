package p2p

import (
	"context"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

var errLacksStatus = errors.New("it is a libp2p program without " + string(statusProtocol))

// AwaitHandshake waits until a peer that has just been dialled has completed the handshake, or says why it will not.
// The error may be peerstream.ErrHungUp or that of ctx.
func (n *Network) AwaitHandshake(ctx context.Context, id peer.ID) error {
	r := n.remote(id)
	if r == nil {
		return peerstream.ErrHungUp
	}
	for ctx.Err() == nil {
		changed := n.Changed()
		lacksStatus := n.isIdentified(id) && !supports(n.host, id, statusProtocol)
		if isOver, err := r.handshakeOutcome(lacksStatus); isOver {
			return err
		}
		awaitAtMost(ctx, retryDelay/4, changed) // A new guest does not close that channel.
	}
	return ctx.Err()
}

// handshakeOutcome reports whether the handshake with a peer is over, and why it has failed. lacksStatus says
// that the peer does not list the protocol of the status.
func (r *remote) handshakeOutcome(lacksStatus bool) (isOver bool, err error) {
	r.n.mu.Lock()
	defer r.n.mu.Unlock()
	switch {
	case r.guest != nil, lacksStatus && r.Reason == reputation.ReasonNoAnswer:
		return true, errLacksStatus
	case r.Reason == reputation.ReasonClosed:
		return true, peerstream.ErrHungUp
	case r.Reason != "" && r.Detail != "":
		return true, fmt.Errorf("%s: %s", r.Reason, r.Detail)
	case r.Reason != "":
		return true, errors.New(string(r.Reason))
	}
	return r.handshaked, nil
}
