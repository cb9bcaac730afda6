package p2p

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

func TestProgramGossipOutlivesTheLossOfItsStream(t *testing.T) {
	const id = "/chat/meshsub/1.2.0"
	for name, subscribes := range map[string]bool{"the sender subscribes": true, "the sender only publishes": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "one")
				a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
				inspector := pubsub.WithAppSpecificRpcInspector(func(peer.ID, *pubsub.RPC) error { return nil })
				notes := must(must(NewProgramGossip(t.Context(), a.host, id, inspector)).Join("notes"))
				if subscribes {
					must(notes.Subscribe())
				}
				listener := must(must(must(NewProgramGossip(t.Context(), b.host, id)).Join("notes")).Subscribe())
				a.dial(t, b)
				time.Sleep(4 * time.Second) // virtual
				for round := range 6 {      // GossipSub itself gives up after four.
					for _, st := range a.host.Network().ConnsToPeer(b.host.ID())[0].GetStreams() {
						if st.Protocol() == id && st.Stat().Direction == network.DirOutbound {
							_ = st.Reset()
						}
					}
					time.Sleep(6 * time.Second)
					if err := notes.Publish(t.Context(), []byte("a note")); err != nil {
						t.Fatal(err)
					}
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					_, err := listener.Next(ctx)
					cancel()
					if err != nil {
						t.Fatalf("after loss %d, the note does not arrive: %v", round+1, err)
					}
				}
			})
		})
	}
}

func TestProgramGossipRemembersLittleAndOnlyOfConnectedPeers(t *testing.T) {
	tracer := programTracer{host: newTestHost(t), peers: map[peer.ID]*subscriptions{"gone": {}}}
	rpc := &pubsub.RPC{}
	long := strings.Repeat("x", maxTopicBytes+1)
	rpc.Subscriptions = []*pb.RPC_SubOpts{{Topicid: &long, Subscribe: new(true)}}
	for i := range maxProgramTopics + 1 {
		rpc.Subscriptions = append(rpc.Subscriptions, &pb.RPC_SubOpts{Topicid: new(fmt.Sprint(i)), Subscribe: new(true)})
	}
	tracer.RecvRPC(rpc)
	if topics := tracer.peers[rpc.From()].topics; len(topics) != maxProgramTopics || topics[long] {
		t.Errorf("want %d topics without the long one, got %d", maxProgramTopics, len(topics))
	}
	tracer.OnClosedOutboundStream(rpc.From())
	if len(tracer.peers) > 0 {
		t.Errorf("want no peer remembered, got %d", len(tracer.peers))
	}
}
