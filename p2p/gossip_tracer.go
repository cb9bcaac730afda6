package p2p

import (
	"cmp"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// tracer gets events of GossipSub that the topic validator does not see.
type tracer struct {
	silentTracer
	g *gossip
}

// Graft exchanges statuses with a new peer of the mesh, because neither side has sent the
// other the blocks that were published just before.
func (t tracer) Graft(id peer.ID, topic string) {
	t.g.mu.Lock()
	if mesh := t.meshOf(topic); mesh != nil {
		mesh[id] = struct{}{}
	}
	t.g.mu.Unlock()
	if topic == topicBlocks {
		t.g.n.refreshStatus(id, 0)
	}
}

// meshOf returns the mesh of a topic, or nil if the node does not track it. The caller holds mu.
func (t tracer) meshOf(topic string) map[peer.ID]struct{} {
	switch topic {
	case topicBlocks:
		return t.g.mesh
	case topicTransactions:
		return t.g.txMesh
	}
	return nil
}

// Prune removes a peer from the mesh.
func (t tracer) Prune(id peer.ID, topic string) {
	t.g.mu.Lock()
	defer t.g.mu.Unlock()
	delete(t.meshOf(topic), id)
}

// OnNewOutboundStream notes that a peer gets gossip.
func (t tracer) OnNewOutboundStream(id peer.ID, _ protocol.ID) {
	if r := t.g.n.remote(id); r != nil {
		r.hasGossip.Store(true)
	}
}

// OnClosedOutboundStream removes a peer that has disconnected from the mesh.
func (t tracer) OnClosedOutboundStream(id peer.ID) {
	if r := t.g.n.remote(id); r != nil {
		r.subscriptions.streamClosed(func() {
			r.hasGossip.Store(false)
			if t.g.n.remote(id) != nil {
				r.ensureGossip()
			}
		})
	}
	for name := range t.g.topics {
		unprotectMeshPeer(t.g.n.host, id, name)
	}
	t.g.mu.Lock()
	defer t.g.mu.Unlock()
	delete(t.g.mesh, id)
	delete(t.g.txMesh, id)
}

// unprotectMeshPeer lets the connection manager prune a peer again. GossipSub protects the peers of a mesh, and does not
// undo that when they leave.
func unprotectMeshPeer(h host.Host, id peer.ID, topic string) {
	h.ConnManager().Unprotect(id, "pubsub:"+topic)
}

// RejectMessage counts messages that were dropped without validation.
func (t tracer) RejectMessage(m *pubsub.Message, reason string) {
	switch reason {
	case pubsub.RejectValidationThrottled:
		t.g.topics[m.GetTopic()].validating.Add(-1)
		fallthrough
	case pubsub.RejectValidationQueueFull:
		t.g.count(m.GetTopic(), "dropped", "", 1)
		t.g.noteDrop(m.ReceivedFrom, dropBusy)
		if m.GetTopic() == topicBlocks {
			t.g.n.refreshStatus(m.ReceivedFrom, 0) // its status wakes sync, which fetches the block
		}
	case pubsub.RejectBlacklstedPeer: // The ban says why.
	case pubsub.RejectValidationFailed, pubsub.RejectValidationIgnored: // The topic validator has counted them.
	default:
		why := cmp.Or(rejections[reason], dropReason{name: reputation.Reason(reason)})
		t.g.countRejection(m.GetTopic(), string(why.name), m.ReceivedFrom)
		t.g.noteDrop(m.ReceivedFrom, why)
	}
}

// ValidateMessage counts a message that is about to be validated.
func (t tracer) ValidateMessage(m *pubsub.Message) { t.g.topics[m.GetTopic()].validating.Add(1) }

// UndeliverableMessage asks for the status of a peer whose block was relayed, but found too
// many others waiting for the ledger. The status wakes sync, which fetches the block.
func (t tracer) UndeliverableMessage(m *pubsub.Message) {
	if b, ok := m.ValidatorData.(*checkedBlock); ok {
		t.g.countDroppedBlock("queue full", true)
		t.g.n.refreshStatus(b.from, b.Height)
	}
}

// DuplicateMessage counts copies.
func (t tracer) DuplicateMessage(m *pubsub.Message) {
	t.g.count(m.GetTopic(), "duplicate", "", 1)
}

// DropRPC counts the messages for which the queue of a peer was full.
func (t tracer) DropRPC(rpc *pubsub.RPC, _ peer.ID) {
	for _, m := range rpc.GetPublish() {
		t.g.count(m.GetTopic(), "unsent", "", 1)
	}
}

// silentTracer is a pubsub.RawTracer that ignores every event.
type silentTracer struct{}

func (silentTracer) OnNewOutboundStream(peer.ID, protocol.ID)             {}
func (silentTracer) OnClosedOutboundStream(peer.ID)                       {}
func (silentTracer) Join(string)                                          {}
func (silentTracer) Leave(string)                                         {}
func (silentTracer) Graft(peer.ID, string)                                {}
func (silentTracer) Prune(peer.ID, string)                                {}
func (silentTracer) ValidateMessage(*pubsub.Message)                      {}
func (silentTracer) DeliverMessage(*pubsub.Message)                       {}
func (silentTracer) RejectMessage(*pubsub.Message, string)                {}
func (silentTracer) DuplicateMessage(*pubsub.Message)                     {}
func (silentTracer) UndeliverableMessage(*pubsub.Message)                 {}
func (silentTracer) ThrottlePeer(peer.ID)                                 {}
func (silentTracer) RecvRPC(*pubsub.RPC)                                  {}
func (silentTracer) SendRPC(*pubsub.RPC, peer.ID)                         {}
func (silentTracer) SendRPCCompleted(*pubsub.RPC, peer.ID, time.Duration) {}
func (silentTracer) DropRPC(*pubsub.RPC, peer.ID)                         {}
