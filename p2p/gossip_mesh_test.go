package p2p

import (
	"encoding/binary"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/proto"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestPrunedPeerSoonReturnsToTheMesh(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		a.reputation.ReportFailure(b.host.ID(), reputation.ReasonBadBlock, chain.ErrInvalid)
		await(t, "empty meshes", func() bool { return len(a.Mesh())+len(b.Mesh()) == 0 })

		// The end of a ban clears the peer's points.
		must(a.reputation.BanManually(b.host.ID(), time.Hour, ""))
		await(t, "the end of the connection", func() bool { return len(a.NodesAndReaders())+len(b.NodesAndReaders()) == 0 })
		must(a.reputation.Unban(b.host.ID()))
		a.dial(t, b)
		awaitWithin(t, 30*time.Second, "both meshes", func() bool { return len(a.Mesh())+len(b.Mesh()) == 2 })
	})
}

// An earlier release names a backoff of a minute, forgets it when it restarts, and then obeys ours.
func TestPeerThatForgetsItsLongBackoffIsStillHeard(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		send := func(rpc *pb.RPC) {
			stream, raw := must(b.host.NewStream(t.Context(), a.host.ID(), pubsub.GossipSubID_v11)), must(proto.Marshal(rpc))
			must(stream.Write(append(binary.AppendUvarint(nil, uint64(len(raw))), raw...)))
		}
		topic := new(topicBlocks)
		send(&pb.RPC{Control: &pb.ControlMessage{Prune: []*pb.ControlPrune{{TopicID: topic, Backoff: new(uint64(60))}}}})
		for range 4 {
			time.Sleep(12 * time.Second) // virtual
			// The second GRAFT stands for that of the topic finality. GossipSub would ignore it in the same RPC.
			for range 2 {
				send(&pb.RPC{Control: &pb.ControlMessage{Graft: []*pb.ControlGraft{{TopicID: topic}}}})
				time.Sleep(time.Second) // virtual
			}
		}
		time.Sleep(time.Second)
		block := b.mine(t, 1, "")
		send(&pb.RPC{Publish: []*pb.Message{{Topic: topic, Data: block.Raw()}}})
		awaitTip(t, a, block.Hash)
		if src := a.sourceOf(block.Hash); src.Origin != chain.FromGossip {
			t.Errorf("want the block by gossip, got it from %+v", src)
		}
	})
}
