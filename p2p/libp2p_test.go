package p2p

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

// These tests check what libp2p and GossipSub do without promising it. docs/dependencies.md lists the code that relies on it.

func TestHostHasTheMethodsThatItsInterfaceLacks(t *testing.T) {
	for _, reach := range []bool{false, true} {
		h, _ := hostWith(t, HostConfig{Key: newKey(), Reach: reach})
		if _, ok := h.(interface {
			IDService() identify.IDService
			AllAddrs() []ma.Multiaddr
		}); !ok {
			t.Errorf("%T lacks a method that hole punching needs", h)
		}
		if _, ok := h.Network().(interface {
			TransportForDialing(ma.Multiaddr) transport.Transport
			TransportForListening(ma.Multiaddr) transport.Transport
		}); !ok {
			t.Errorf("%T does not return its transports", h.Network())
		}
	}
}

func TestDisconnectedIsCalledOnlyAfterConnectedHasReturned(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := connectOver(t, 1e9, false)
		must(0, p.slow.Network().ClosePeer(p.fast.ID()))
		synctest.Wait()
		calls := make(chan string, 2)
		p.slow.Network().Notify(&network.NotifyBundle{
			ConnectedF: func(_ network.Network, c network.Conn) {
				go func() { _ = c.Close() }()
				synctest.Wait()
				calls <- "Connected"
			},
			DisconnectedF: func(network.Network, network.Conn) { calls <- "Disconnected" },
		})
		_, _ = p.slow.Network().DialPeer(t.Context(), p.fast.ID()) // It may notice that the connection has ended.
		if first, second := <-calls, <-calls; first != "Connected" || second != "Disconnected" {
			t.Errorf("got %s and then %s", first, second)
		}
	})
}

func TestCallersDeadlineReplacesTheTimeoutForANewStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := connectOver(t, 1e9, false)
		p.fast.Network().SetStreamHandler(func(network.Stream) {}) // It never agrees on a protocol.
		ctx, cancel := context.WithTimeout(t.Context(), transfer.Grace)
		defer cancel()
		began := time.Now()
		_, err := p.slow.NewStream(ctx, p.fast.ID(), "/unlisted")
		if took := time.Since(began); err == nil || took != transfer.Grace {
			t.Errorf("want an error after %v, got %v after %v", transfer.Grace, err, took)
		}
	})
}

func TestYamuxReserves256KiBForAStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		p := connectOver(t, 1e9, false)
		reserved := func() (bytes int64) {
			must(0, p.slow.Network().ResourceManager().ViewPeer(p.fast.ID(), func(s network.PeerScope) error {
				bytes = s.Stat().Memory
				return nil
			}))
			return bytes
		}
		before := reserved()
		must(peerstream.Open(t.Context(), p.slow, p.fast.ID(), "/never"))
		if got := reserved() - before; got != 256<<10 {
			t.Errorf("a stream has reserved %d bytes: adjust limitStreams", got)
		}
	})
}

func TestGossipMessageMayTakeMinutesOnASlowLink(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const size = 120 * transfer.LinkFloor
		p := connectOver(t, 8*transfer.LinkFloor, false)
		sender := must(must(pubsub.NewGossipSub(t.Context(), patientHost{p.fast})).Join("large"))
		receiver := must(must(pubsub.NewGossipSub(t.Context(), p.slow)).Join("large"))
		must(sender.Subscribe())
		messages := must(receiver.Subscribe())
		must(0, sender.Publish(t.Context(), make([]byte, size), pubsub.WithReadiness(pubsub.MinTopicSize(1))))
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		if _, err := messages.Next(ctx); err != nil {
			t.Errorf("the message has not arrived: %v", err)
		}
	})
}

func TestNoMessageStaysCountedAfterItsValidation(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		block := a.mine(t, 1, "")
		must(0, a.PublishBlock(t.Context(), block))
		await(t, "the block", func() bool { return b.messageCount(topicBlocks, "accept") == 1 })
		synctest.Wait()
		for name, n := range map[string]*testNode{"author": a, "receiver": b} {
			if got := n.gossip.topics[topicBlocks].validating.Load(); got != 0 {
				t.Errorf("the %s counts %d blocks in validation", name, got)
			}
		}
	})
}

func TestEarlyGraftIsPenalizedExactlyOnce(t *testing.T) {
	// The graylist begins between 10 and 11 penalties.
	for grafts, want := range map[int]pubsub.AcceptStatus{10: pubsub.AcceptAll, 11: pubsub.AcceptNone} {
		t.Run(fmt.Sprint(grafts), func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "one")
				a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
				a.dial(t, b)
				awaitMesh(t, a, b)
				st := must(b.host.NewStream(t.Context(), a.host.ID(), pubsub.GossipSubID_v11))
				topic := new(topicBlocks)
				frame := func(control *pb.ControlMessage) []byte {
					return protowire.AppendBytes(nil, must(proto.Marshal(&pb.RPC{Control: control})))
				}
				prune := frame(&pb.ControlMessage{Prune: []*pb.ControlPrune{{TopicID: topic, Backoff: new(uint64(60))}}})
				// Each GRAFT needs an RPC of its own, because GossipSub ignores repetitions within one.
				graft := frame(&pb.ControlMessage{Graft: []*pb.ControlGraft{{TopicID: topic}}})
				must(st.Write(slices.Concat(prune, slices.Repeat(graft, grafts))))
				await(t, "the PRUNE", func() bool { return len(a.Mesh()) == 0 })
				synctest.Wait() // GossipSub's goroutine is idle now, so the test may ask its router.
				if got := a.gossip.router.AcceptFrom(b.host.ID()); got != want {
					t.Errorf("want status %d, got %d", want, got)
				}
			})
		})
	}
}
