package p2p

import (
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A peer that lost its power can be back before its old connection ends. When that connection then
// ends, GossipSub forgets the topics that the peer has named over the new one, and sends it nothing
// any more. From the fifth time on, it does not even open a new stream. This file repairs both,
// as soon as the peer sends anything.

// subscriptions are the topics of a peer. Only GossipSub's goroutine uses them.
type subscriptions struct {
	topics    map[string]bool
	forgotten bool          // by GossipSub
	reopens   time.Time     // when the stream is or was opened again
	pause     time.Duration // before that
}

// maxReopenPause limits the pause before the next stream to a peer that ends each one at once.
const maxReopenPause = 30 * time.Second

// repeatSubscriptions notes the subscriptions in an RPC, and adds those that GossipSub has forgotten.
func (g *gossip) repeatSubscriptions(from peer.ID, rpc *pubsub.RPC) {
	r := g.n.remote(from)
	if r == nil {
		return
	}
	s := &r.subscriptions
	if s.topics == nil {
		s.topics = map[string]bool{}
	}
	for _, sub := range rpc.Subscriptions {
		if g.topics[sub.GetTopicid()] != nil {
			s.topics[sub.GetTopicid()] = sub.GetSubscribe()
		}
	}
	if s.forgotten {
		s.forgotten, rpc.Subscriptions = false, nil
		for name, on := range s.topics {
			rpc.Subscriptions = append(rpc.Subscriptions, &pb.RPC_SubOpts{Topicid: &name, Subscribe: &on})
		}
	}
}

// streamClosed is called when GossipSub has lost its stream to a peer.
func (g *gossip) streamClosed(id peer.ID) {
	r := g.n.remote(id)
	if r == nil {
		return
	}
	s := &r.subscriptions
	s.forgotten = true
	switch lasted := time.Since(s.reopens); {
	case lasted < 0:
		return // the timer runs
	case lasted < retryDelay:
		s.pause = min(2*s.pause, maxReopenPause)
	default:
		s.pause = retryDelay
	}
	s.reopens = time.Now().Add(s.pause)
	time.AfterFunc(s.pause, func() {
		r.hasGossip.Store(false)
		if g.n.remote(id) != nil {
			r.ensureGossip()
		}
	})
}

// ensureGossip makes GossipSub open its stream to a peer. By itself, GossipSub tries that only once,
// and only after libp2p's identify has succeeded.
func (r *remote) ensureGossip() {
	if r.hasGossip.Load() || r.lacksGossip() {
		return
	}
	// After this event, GossipSub opens a stream unless it has one.
	if emitter, err := r.n.host.EventBus().Emitter(new(event.EvtPeerProtocolsUpdated)); err == nil {
		_ = emitter.Emit(event.EvtPeerProtocolsUpdated{Peer: r.ID, Added: gossipProtocols})
		_ = emitter.Close()
	}
}
