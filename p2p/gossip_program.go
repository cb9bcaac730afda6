package p2p

import (
	"context"
	"sync"
	"time"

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
	t := &programTracer{host: h, router: router, protocol: id, peers: map[peer.ID]*programPeer{}}
	serve := func(st network.Stream, handle network.StreamHandler) {
		// An ended GossipSub keeps its inbound streams, so the peers would send to it instead of to its successor.
		stop := context.AfterFunc(ctx, func() { _ = st.Reset() })
		defer stop()
		t.onNewInboundStream(st.Conn().RemotePeer())
		handle(st)
	}
	ps, err := pubsub.NewGossipSubWithRouter(ctx, interceptingHost{h, serve}, router, append([]pubsub.Option{
		pubsub.WithGossipSubProtocols([]protocol.ID{id}, hasFeature),
		router.WithDefaultTagTracer(),
		pubsub.WithRawTracer(t), // It comes second, so that its Graft can undo a protection.
	}, options...)...)
	if err != nil {
		return nil, err
	}
	// GossipSub does not report the end of a peer to which it has no stream.
	disconnections := &network.NotifyBundle{DisconnectedF: func(_ network.Network, c network.Conn) { t.onDisconnected(c.RemotePeer()) }}
	h.Network().Notify(disconnections)
	context.AfterFunc(ctx, func() {
		h.Network().StopNotify(disconnections)
		t.onEnd()
	})
	return ps, nil
}

// interceptingHost passes each inbound stream to serve, because GossipSub tells no tracer about those streams.
type interceptingHost struct {
	host.Host
	serve func(network.Stream, network.StreamHandler)
}

func (h interceptingHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(st network.Stream) { h.serve(st, handle) })
}

func (h interceptingHost) SetStreamHandlerMatch(id protocol.ID, matches func(protocol.ID) bool, handle network.StreamHandler) {
	h.Host.SetStreamHandlerMatch(id, matches, func(st network.Stream) { h.serve(st, handle) })
}

// programTracer repairs the GossipSub of a program. It is no inspector, because the program's own would replace it.
type programTracer struct {
	silentTracer
	host     host.Host
	router   *pubsub.GossipSubRouter
	protocol protocol.ID

	mu    sync.Mutex
	peers map[peer.ID]*programPeer // guarded by mu, like its values
}

// programPeer is what the GossipSub of a program remembers of a peer.
type programPeer struct {
	subscriptions
	meshes map[string]bool // the topics for which GossipSub protects the peer from pruning
}

func (t *programTracer) hasLeft(id peer.ID) bool {
	return t.host.Network().Connectedness(id) != network.Connected
}

// update changes the record of a peer, and then drops it if the peer has left. GossipSub may handle the last
// events of a peer after its disconnection.
func (t *programTracer) update(id peer.ID, change func(*programPeer)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.peers[id] == nil {
		t.peers[id] = &programPeer{meshes: map[string]bool{}}
	}
	p := t.peers[id]
	change(p)
	if t.hasLeft(id) {
		t.unprotect(id, p)
		delete(t.peers, id)
	}
}

// unprotect ends the protections of a peer, which GossipSub does only for a PRUNE. The caller holds mu.
func (t *programTracer) unprotect(id peer.ID, p *programPeer) {
	for topic := range p.meshes {
		unprotectMeshPeer(t.host, id, topic)
	}
	clear(p.meshes)
}

// onDisconnected drops the record of a peer that has no other connection.
func (t *programTracer) onDisconnected(id peer.ID) { t.update(id, func(*programPeer) {}) }

// onEnd is called when the program has ended its GossipSub.
func (t *programTracer) onEnd() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, p := range t.peers {
		t.unprotect(id, p)
	}
}

// onNewInboundStream is called before GossipSub reads a new stream of a peer.
func (t *programTracer) onNewInboundStream(id peer.ID) {
	// Each stream begins with all of the peer's topics, which are other ones if it has restarted its GossipSub.
	t.update(id, func(p *programPeer) { clear(p.topics) })

	// libp2p drops the identify push that announces a peer's new GossipSub if many arrive from one subnet. GossipSub
	// ignores the first call while an attempt from before the peer's start is still failing.
	open := func() { openGossip(t.host, id, t.protocol) }
	open()
	time.AfterFunc(retryDelay, open)
}

// Graft is called when GossipSub has protected a peer for a topic.
func (t *programTracer) Graft(id peer.ID, topic string) {
	t.update(id, func(p *programPeer) { p.meshes[topic] = true })
}

// Prune is called when GossipSub has ended the protection of a peer for a topic.
func (t *programTracer) Prune(id peer.ID, topic string) {
	t.update(id, func(p *programPeer) { delete(p.meshes, topic) })
}

// RecvRPC is called before GossipSub reads the subscriptions of an RPC.
func (t *programTracer) RecvRPC(rpc *pubsub.RPC) {
	t.update(rpc.From(), func(p *programPeer) {
		p.repeat(rpc, func(name string) bool { return len(p.topics) < maxProgramTopics && len(name) <= maxTopicBytes })
	})
}

// OnClosedOutboundStream is called when GossipSub has forgotten the topics of a peer, and removes it from all meshes.
func (t *programTracer) OnClosedOutboundStream(id peer.ID) {
	t.update(id, func(p *programPeer) {
		t.unprotect(id, p)
		if !t.hasLeft(id) {
			p.streamClosed(func() { openGossip(t.host, id, t.protocol) })
		}
	})
}

// OnNewOutboundStream makes a peer whose topics are forgotten send an RPC, to which RecvRPC can add them. A peer that only
// listens would never send one by itself, but it answers the announcement of an unknown message with an IWANT.
func (t *programTracer) OnNewOutboundStream(id peer.ID, _ protocol.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peers[id]
	if p == nil || !p.forgotten {
		return
	}
	var control pb.ControlMessage
	for name := range p.topics {
		control.Ihave = append(control.Ihave, &pb.ControlIHave{TopicID: &name, MessageIDs: []string{"resubscribe"}})
	}
	t.router.SendControl(id, &control)
}
