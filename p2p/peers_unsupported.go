package p2p

import (
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/multiformats/go-multistream"
)

// A peer that only follows gossip refuses most protocols, and is not asked for them again until identify
// lists them. That list alone cannot decide, because it is incomplete for a peer that has just started.

// unsupportedFor is how long a refusal counts, in case the peer's identify does not work.
const unsupportedFor = 10 * time.Minute

// lacks reports whether a peer has refused a protocol, and has not listed it since.
func (n *Network) lacks(id peer.ID, proto protocol.ID) bool {
	r := n.remote(id)
	if r == nil {
		return false
	}
	at, refused := r.unsupported.Load(proto)
	return refused && time.Since(at.(time.Time)) < unsupportedFor && !supports(n.host, id, proto)
}

// noteUnsupported remembers if the error of a stream says that the peer lacks its protocol. A peer
// that lacks the status is disconnected instead.
func (n *Network) noteUnsupported(id peer.ID, proto protocol.ID, err error) {
	if !errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) || proto == statusProtocol {
		return
	}
	if r := n.remote(id); r != nil {
		r.unsupported.Store(proto, time.Now())
	}
}

// lacksGossip reports whether a peer has been connected for a while, and identify lists no version of
// GossipSub for it. If the peer adds one, GossipSub notices that by itself.
func (r *remote) lacksGossip() bool {
	h := r.n.host
	listed := func(proto protocol.ID) bool { return supports(h, r.ID, proto) }
	r.n.mu.Lock()
	isSettled := r.n.cfg.Now().Sub(r.Connected) > time.Minute
	r.n.mu.Unlock()
	return isSettled && listed(identify.IDPush) && !slices.ContainsFunc(gossipProtocols, listed)
}
