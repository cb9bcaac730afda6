package p2p

import (
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// A peer that lost its power can be back before its old connection ends. When that connection then
// ends, GossipSub forgets the topics that the peer has named over the new one, and sends it nothing
// any more. From the fifth time on, it does not even open a new stream. This file repairs both,
// as soon as the peer sends anything.

// subscriptions are the topics of a peer. They are not safe for concurrent use.
type subscriptions struct {
	topics    map[string]bool
	forgotten bool          // by GossipSub
	reopens   time.Time     // when the stream is or was opened again
	pause     time.Duration // before that
}

// maxReopenPause limits the pause before the next stream to a peer that ends each one at once.
const maxReopenPause = 30 * time.Second

// repeat notes those subscriptions in an RPC that are worth keeping, and adds those that GossipSub has forgotten.
func (s *subscriptions) repeat(rpc *pubsub.RPC, keeps func(topic string) bool) {
	if s.topics == nil {
		s.topics = map[string]bool{}
	}
	for _, sub := range rpc.Subscriptions {
		if name := sub.GetTopicid(); !sub.GetSubscribe() {
			delete(s.topics, name)
		} else if keeps(name) {
			s.topics[name] = true
		}
	}
	if s.forgotten {
		s.forgotten = false
		for name := range s.topics {
			rpc.Subscriptions = append(rpc.Subscriptions, &pb.RPC_SubOpts{Topicid: &name, Subscribe: new(true)})
		}
	}
}

// streamClosed is called when GossipSub has lost its stream to the peer. It calls reopen after a pause.
func (s *subscriptions) streamClosed(reopen func()) {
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
	time.AfterFunc(s.pause, reopen)
}

// ensureGossip makes GossipSub open its stream to a peer. By itself, GossipSub tries that only once,
// and only after libp2p's identify has succeeded.
func (r *remote) ensureGossip() {
	if !r.hasGossip.Load() && !r.lacksGossip() {
		openGossip(r.n.host, r.ID, gossipProtocols...)
	}
}

// openGossip emits the event after which the GossipSub with these protocols opens a stream to a peer, unless it has one.
func openGossip(h host.Host, id peer.ID, protocols ...protocol.ID) {
	if emitter, err := h.EventBus().Emitter(new(event.EvtPeerProtocolsUpdated)); err == nil {
		_ = emitter.Emit(event.EvtPeerProtocolsUpdated{Peer: id, Added: protocols})
		_ = emitter.Close()
	}
}
