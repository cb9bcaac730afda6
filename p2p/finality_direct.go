package p2p

import (
	"context"
	"iter"
	"slices"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

// GossipSub chooses its mesh without regard to who votes, so the path between two validators may lead through
// nodes that are slow or gone. An author therefore sends its own votes and blocks to all connected validators
// too (protocol §12.7). These are ordinary messages of their topics, which every node accepts.

// isValidator reports whether a node votes in the decision under way.
func (n *Network) isValidator(id peer.ID) bool {
	validators := n.ledger.Final().Validators
	return len(validators) > 0 && validators[chain.Address(id.String())] > 0
}

// connectedValidators returns the peers that are validators.
func (n *Network) connectedValidators() []peer.ID {
	return slices.DeleteFunc(n.Nodes(), func(id peer.ID) bool { return !n.isValidator(id) })
}

// fellowValidators is connectedValidators at a validator, and nil elsewhere.
func (n *Network) fellowValidators() []peer.ID {
	if !n.isValidator(n.host.ID()) {
		return nil
	}
	return n.connectedValidators()
}

// publishOwn publishes a message of this node to the mesh and to the connected validators.
func (g *gossip) publishOwn(ctx context.Context, topic *pubsub.Topic, data []byte) error {
	validators := g.n.connectedValidators()
	if len(validators) == 0 {
		return topic.Publish(ctx, data)
	}
	var batch pubsub.MessageBatch
	if err := topic.AddToBatch(ctx, &batch, data); err != nil {
		return err
	}
	to := &recipients{peers: validators}
	to.rpc.Publish = []*pb.Message{{Topic: new(topic.String()), Data: data}}
	return g.sendTo(to, &batch)
}

// sendTo sends an RPC to its recipients. batch has the RPC's message, if there is one.
func (g *gossip) sendTo(to *recipients, batch *pubsub.MessageBatch) error {
	g.publishing.RLock()
	defer g.publishing.RUnlock()
	if g.stopped {
		return pubsub.ErrTopicClosed
	}
	return g.pubsub.PublishBatch(batch, func(o *pubsub.BatchPublishOptions) error {
		o.Strategy = to
		return nil
	})
}

// stopPublishing has to be called before GossipSub ends, because PublishBatch would then block for ever.
func (g *gossip) stopPublishing() {
	g.publishing.Lock()
	defer g.publishing.Unlock()
	g.stopped = true
}

// recipients is a pubsub.RPCScheduler for one RPC. For a message, GossipSub adds its mesh to the peers.
type recipients struct {
	rpc   pubsub.RPC
	peers []peer.ID
}

// AddRPC implements pubsub.RPCScheduler.
func (r *recipients) AddRPC(id peer.ID, _ string, _ *pubsub.RPC) {
	if !slices.Contains(r.peers, id) {
		r.peers = append(r.peers, id)
	}
}

// All implements pubsub.RPCScheduler.
func (r *recipients) All() iter.Seq2[peer.ID, *pubsub.RPC] {
	return func(yield func(peer.ID, *pubsub.RPC) bool) {
		for _, id := range r.peers {
			if !yield(id, &r.rpc) {
				return
			}
		}
	}
}
