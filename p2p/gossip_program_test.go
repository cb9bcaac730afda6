package p2p

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
)

const chatProtocol = "/chat/meshsub/1.2.0"

func TestProgramGossipOutlivesTheLossOfItsStream(t *testing.T) {
	for name, subscribes := range map[string]bool{"the sender subscribes": true, "the sender only publishes": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "one")
				a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
				inspector := pubsub.WithAppSpecificRpcInspector(func(peer.ID, *pubsub.RPC) error { return nil })
				notes := must(must(NewProgramGossip(t.Context(), a.host, chatProtocol, inspector)).Join("notes"))
				if subscribes {
					must(notes.Subscribe())
				}
				listener := must(must(must(NewProgramGossip(t.Context(), b.host, chatProtocol)).Join("notes")).Subscribe())
				a.dial(t, b)
				time.Sleep(4 * time.Second) // virtual
				for round := range 6 {      // GossipSub itself gives up after four.
					for _, st := range a.host.Network().ConnsToPeer(b.host.ID())[0].GetStreams() {
						if st.Protocol() == chatProtocol && st.Stat().Direction == network.DirOutbound {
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
	rpc := &pubsub.RPC{}
	record := &programPeer{}
	tracer := &programTracer{host: newTestHost(t), peers: map[peer.ID]*programPeer{rpc.From(): record}}
	long := strings.Repeat("x", maxTopicBytes+1)
	rpc.Subscriptions = []*pb.RPC_SubOpts{{Topicid: &long, Subscribe: new(true)}}
	for i := range maxProgramTopics + 1 {
		rpc.Subscriptions = append(rpc.Subscriptions, &pb.RPC_SubOpts{Topicid: new(fmt.Sprint(i)), Subscribe: new(true)})
	}
	tracer.RecvRPC(rpc)
	if len(record.topics) != maxProgramTopics || record.topics[long] {
		t.Errorf("want %d topics without the long one, got %d", maxProgramTopics, len(record.topics))
	}
	tracer.host.ConnManager().Protect("gone", "pubsub:notes")
	tracer.Graft("gone", "notes")
	if tracer.host.ConnManager().IsProtected("gone", "") {
		t.Error("a GRAFT that is handled after its sender has left protects that peer")
	}
	if len(tracer.peers) > 0 {
		t.Errorf("want no peer remembered, got %d", len(tracer.peers))
	}
}

// connectedHosts returns two hosts that have identified each other.
func connectedHosts(t *testing.T) (a, b host.Host) {
	a = listeningHost(t, HostConfig{Key: newKey()})
	b = newTestHost(t)
	must(0, connectTo(t, b, a))
	time.Sleep(time.Second) // virtual
	return a, b
}

// startSubscriber starts a GossipSub that subscribes to one topic.
func startSubscriber(ctx context.Context, h host.Host, topic string, options ...pubsub.Option) (*pubsub.PubSub, *pubsub.Subscription) {
	ps := must(NewProgramGossip(ctx, h, chatProtocol, options...))
	return ps, must(must(ps.Join(topic)).Subscribe())
}

func TestLateProgramGossipNeedsNoIdentifyPush(t *testing.T) {
	exactly := func(own protocol.ID) func(protocol.ID) bool {
		return func(asked protocol.ID) bool { return asked == own }
	}
	for name, options := range map[string][]pubsub.Option{"by default": nil, "with a match function": {pubsub.WithProtocolMatchFn(exactly)}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				a, b := connectedHosts(t)
				a.SetStreamHandler(identify.IDPush, func(st network.Stream) { _ = st.Reset() }) // as its rate limit does
				_, listener := startSubscriber(t.Context(), a, "notes", options...)
				time.Sleep(5 * time.Second) // virtual

				// A program that only publishes sends no RPC until it knows a subscriber.
				notes := must(must(NewProgramGossip(t.Context(), b, chatProtocol)).Join("notes"))
				time.Sleep(retryDelay / 2)
				must(0, notes.Publish(t.Context(), []byte("a note")))
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				if _, err := listener.Next(ctx); err != nil {
					t.Errorf("the note does not arrive: %v", err)
				}
			})
		})
	}
}

func TestProgramGossipProtectsOnlyThePeersOfARunningMesh(t *testing.T) {
	for _, event := range []string{"the peer leaves", "the GossipSub ends"} {
		t.Run(event, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				a, b := connectedHosts(t)
				ctx, end := context.WithCancel(t.Context())
				defer end()
				topic := strings.Repeat("x", maxTopicBytes+1) // which is not among the remembered subscriptions
				startSubscriber(ctx, a, topic)
				startSubscriber(t.Context(), b, topic)
				isProtected := func() bool { return a.ConnManager().IsProtected(b.ID(), "") }
				await(t, "the protection", isProtected)
				if event == "the peer leaves" {
					must(0, b.Close())
				} else {
					end()
				}
				await(t, "the protection to end", func() bool { return !isProtected() })
			})
		})
	}
}

func TestRestartedProgramGossipHasOnlyItsNewTopics(t *testing.T) {
	for name, subscribes := range map[string]bool{"another topic": true, "no topic": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				a, b := connectedHosts(t)
				first, end := context.WithCancel(t.Context())
				defer end()
				startSubscriber(first, a, "old")
				watcher, _ := startSubscriber(t.Context(), b, "old")
				newTopic := must(watcher.Join("new"))
				await(t, "the old topic", func() bool { return len(watcher.ListPeers("old")) == 1 })
				time.Sleep(2 * time.Second) // virtual
				end()
				time.Sleep(time.Second)

				again := must(must(NewProgramGossip(t.Context(), a, chatProtocol)).Join("new"))
				if subscribes {
					must(again.Subscribe())
				}
				must(newTopic.Subscribe())
				for range 10 { // Any RPC would restore a remembered topic.
					must(0, newTopic.Publish(t.Context(), []byte("question")))
					must(0, again.Publish(t.Context(), []byte("answer")))
					time.Sleep(time.Second)
				}
				if len(again.ListPeers()) != 1 {
					t.Error("the restarted GossipSub does not know the watcher's topic")
				}
				if old, now := len(watcher.ListPeers("old")), len(watcher.ListPeers("new")); old != 0 || (now == 1) != subscribes {
					t.Errorf("the old topic has %d peers, and the new one %d", old, now)
				}
			})
		})
	}
}
