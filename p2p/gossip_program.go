package p2p

import (
	"context"
	"maps"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// These limit what the GossipSub of a program remembers of one peer.
const (
	maxProgramTopics = 256
	maxTopicBytes    = 256
)

// NewProgramGossip starts a GossipSub with a protocol id of its own beside the node's, until ctx ends. Like the node's,
// it restores the subscriptions of a peer whose stream has ended while that peer stays connected.
func NewProgramGossip(ctx context.Context, h host.Host, id protocol.ID, options ...pubsub.Option) (*pubsub.PubSub, error) {
	hasFeature := func(f pubsub.GossipSubFeature, _ protocol.ID) bool {
		return pubsub.GossipSubDefaultFeatures(f, pubsub.GossipSubID_v12)
	}
	router := pubsub.DefaultGossipSubRouter(h)
	return pubsub.NewGossipSubWithRouter(ctx, h, router, append([]pubsub.Option{
		pubsub.WithGossipSubProtocols([]protocol.ID{id}, hasFeature),
		pubsub.WithRawTracer(programTracer{host: h, router: router, protocol: id, peers: map[peer.ID]*subscriptions{}}),
		router.WithDefaultTagTracer(),
	}, options...)...)
}

// programTracer repairs the GossipSub of a program. It is no inspector, because the program's own would replace it.
// Only GossipSub's goroutine calls the methods that it defines.
type programTracer struct {
	silentTracer
	host     host.Host
	router   *pubsub.GossipSubRouter
	protocol protocol.ID
	peers    map[peer.ID]*subscriptions
}

func (t programTracer) hasLeft(id peer.ID) bool {
	return t.host.Network().Connectedness(id) != network.Connected
}

// track returns the subscriptions of a peer. For a new peer, it drops those of the peers that have left, because GossipSub
// does not report a peer to which it never had a stream.
func (t programTracer) track(id peer.ID) *subscriptions {
	if t.peers[id] == nil {
		maps.DeleteFunc(t.peers, func(other peer.ID, _ *subscriptions) bool { return t.hasLeft(other) })
		t.peers[id] = &subscriptions{}
	}
	return t.peers[id]
}

// RecvRPC is called before GossipSub reads the subscriptions of an RPC.
func (t programTracer) RecvRPC(rpc *pubsub.RPC) {
	s := t.track(rpc.From())
	s.repeat(rpc, func(name string) bool { return len(s.topics) < maxProgramTopics && len(name) <= maxTopicBytes })
}

// OnClosedOutboundStream is called when GossipSub has forgotten the topics of a peer.
func (t programTracer) OnClosedOutboundStream(id peer.ID) {
	if t.hasLeft(id) {
		delete(t.peers, id)
		return
	}
	t.track(id).streamClosed(func() { openGossip(t.host, id, t.protocol) })
}

// OnNewOutboundStream makes a peer whose topics are forgotten send an RPC, to which RecvRPC can add them. A peer that only
// listens would never send one by itself, but it answers the announcement of an unknown message with an IWANT.
func (t programTracer) OnNewOutboundStream(id peer.ID, _ protocol.ID) {
	s := t.peers[id]
	if s == nil || !s.forgotten {
		return
	}
	var control pb.ControlMessage
	for name := range s.topics {
		control.Ihave = append(control.Ihave, &pb.ControlIHave{TopicID: &name, MessageIDs: []string{"resubscribe"}})
	}
	t.router.SendControl(id, &control)
}
