package p2p

import (
	"bytes"
	"compress/flate"
	"slices"
	"strings"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	relayclient "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"
	ma "github.com/multiformats/go-multiaddr"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/deflate"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// gossipStreams returns the protocols of a host's streams of GossipSub with a peer, on connections with a transport.
func gossipStreams(h host.Host, id peer.ID, transport int) (protocols []protocol.ID) {
	for _, conn := range h.Network().ConnsToPeer(id) {
		for _, st := range conn.GetStreams() {
			if has(conn.RemoteMultiaddr(), transport) && slices.Contains(gossipProtocols, st.Protocol()) {
				protocols = append(protocols, st.Protocol())
			}
		}
	}
	return protocols
}

// offerTransport makes a node reachable by a transport, and returns that address alone.
func offerTransport(t *testing.T, a *testNode, transport int) peer.AddrInfo {
	t.Helper()
	if transport == ma.P_CIRCUIT {
		middle, addr := hostWith(t, HostConfig{Key: newKey()})
		must(0, middle.Network().Listen(addr))
		AnswerStatus(middle, a.memory.rules.Genesis().Hash, "relay")
		service := must(relay.New(middle, relay.WithResources(relayResources)))
		t.Cleanup(func() { _ = service.Close() })
		at := peer.AddrInfo{ID: middle.ID(), Addrs: middle.Network().ListenAddresses()}
		must(relayclient.Reserve(t.Context(), a.host, at))
		return peer.AddrInfo{ID: a.host.ID(), Addrs: []ma.Multiaddr{must(peer.AddrInfoToP2pAddrs(&at))[0].Encapsulate(ma.StringCast("/p2p-circuit"))}}
	}
	listen := map[int]string{ma.P_TCP: "/tcp/0", ma.P_QUIC_V1: "/udp/0/quic-v1", ma.P_WS: "/tcp/0/ws"}[transport]
	must(0, a.host.Network().Listen(ma.StringCast("/ip4/127.0.0.1"+listen)))
	addrs := slices.DeleteFunc(a.host.Network().ListenAddresses(), func(addr ma.Multiaddr) bool { return !has(addr, transport) })
	return peer.AddrInfo{ID: a.host.ID(), Addrs: addrs[:1]}
}

func TestOnlyNodesGetCompressedGossipOnEachTransport(t *testing.T) {
	for _, transport := range []int{ma.P_TCP, ma.P_QUIC_V1, ma.P_WS, ma.P_CIRCUIT} {
		t.Run(ma.ProtocolWithCode(transport).Name, func(t *testing.T) {
			t.Parallel()
			rules := testRules(t, "one")
			config := func() HostConfig { return HostConfig{Key: newKey(), Reach: transport == ma.P_CIRCUIT} }
			a, b := startWithHost(t, config(), newMemory(rules), nil), startWithHost(t, config(), newMemory(rules), nil)
			stock, _ := hostWith(t, config())
			AnswerStatus(stock, rules.Genesis().Hash, "stock")
			options := append(slices.Clone(unsignedGossip), pubsub.WithMessageIdFn(messageID), pubsub.WithFloodPublish(true))
			topic := must(must(pubsub.NewGossipSub(t.Context(), stock, options...)).Join(topicBlocks))
			subscription := must(topic.Subscribe())
			at := offerTransport(t, a, transport)
			for _, h := range []host.Host{b.host, stock} {
				must(0, h.Connect(t.Context(), at))
				await(t, "the mesh", func() bool {
					return slices.Contains(a.Mesh(), h.ID()) && slices.Contains(a.NodesAndReaders(), h.ID())
				})
			}
			await(t, "both sides", func() bool { return slices.Contains(b.Mesh(), a.host.ID()) && len(topic.ListPeers()) > 0 })

			// On a busy machine, sync may overtake gossip. The node then does not relay that block, and another one follows.
			await(t, "a block to come by gossip", func() bool {
				block := b.mine(t, 1, "")
				must(0, b.PublishBlock(t.Context(), block))
				awaitTip(t, a, block.Hash)
				return a.sourceOf(block.Hash).Origin == chain.FromGossip
			})
			got := must(subscription.Next(t.Context())).Data
			if block, err := rules.DecodeBlock(got); err != nil || !bytes.Equal(got, block.Raw()) {
				t.Errorf("want a whole block at the stock peer, got %q: %v", got, err)
			}
			for id, want := range map[peer.ID]protocol.ID{b.host.ID(): deflatedProtocol, stock.ID(): pubsub.GossipSubID_v13} {
				if got := gossipStreams(a.host, id, transport); !slices.Equal(got, []protocol.ID{want, want}) {
					t.Errorf("want two streams of %s, got %q", want, got)
				}
			}
		})
	}
}

func TestCompressedGossipHasTheFeaturesOfItsVersion(t *testing.T) {
	for feature := range pubsub.GossipSubFeature(10) {
		for id, like := range map[protocol.ID]protocol.ID{deflatedProtocol: pubsub.GossipSubID_v13, pubsub.GossipSubID_v11: pubsub.GossipSubID_v11} {
			if got := hasGossipFeature(feature, id); got != pubsub.GossipSubDefaultFeatures(feature, like) {
				t.Errorf("%s has feature %d: %t", id, feature, got)
			}
		}
	}
}

func TestOnlyInvalidCompressionCountsAgainstAPeer(t *testing.T) {
	const empty, final = "\x00\x00\x00\xff\xff", "\x01\x00\x00\xff\xff"
	var bomb strings.Builder
	w := must(flate.NewWriter(&bomb, flate.BestSpeed))
	must(w.Write(make([]byte, 1<<20))) // empty RPCs
	must(0, w.Flush())
	var small strings.Builder
	w.Reset(&small)
	must(w.Write(make([]byte, 20_000)))
	must(0, w.Flush())
	smallBomb := strings.TrimSuffix(small.String(), empty[1:]) // It shows only when the stream ends.
	for name, row := range map[string]struct {
		before, after string // around a block
		padding       int    // of the block's RPC
		end           func(network.Stream) error
		isDelivered   bool
		isRecorded    bool
	}{
		"a closed stream":          {end: network.Stream.CloseWrite, isDelivered: true},
		"a reset stream":           {end: network.Stream.Reset, isDelivered: true},
		"an end within a block":    {after: empty[:2], end: network.Stream.CloseWrite, isDelivered: true},
		"a final block":            {after: final, end: network.Stream.CloseWrite, isDelivered: true},
		"padding":                  {before: strings.Repeat(empty, 13_000), after: strings.Repeat(empty, 12_000), isDelivered: true},
		"too much padding":         {before: strings.Repeat(empty, 15_000), isRecorded: true},
		"a bomb":                   {after: bomb.String(), isDelivered: true, isRecorded: true},
		"no DEFLATE":               {before: "\x07", isRecorded: true},
		"a bomb without a flush":   {after: smallBomb, end: network.Stream.CloseWrite, isDelivered: true, isRecorded: true},
		"a message over the limit": {padding: 100_000, isRecorded: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "one")
				a, h := start(t, newMemory(rules), nil), newTestHost(t)
				AnswerStatus(h, rules.Genesis().Hash, "stranger")
				must(0, h.Connect(t.Context(), a.info()))
				await(t, "the status", func() bool { return a.isHandshaked(h.ID()) })
				block := newMemory(rules).mine(t, 1, "")
				rpc := &pb.RPC{Publish: []*pb.Message{{Topic: new(topicBlocks), Data: block.Raw()}, {Topic: new("other"), Data: make([]byte, row.padding)}}}
				wire := bytes.NewBufferString(row.before)
				must(deflate.NewWriter(wire).Write(protowire.AppendBytes(nil, must(proto.Marshal(rpc)))))
				st := must(h.NewStream(t.Context(), a.host.ID(), deflatedProtocol))
				_, _ = st.Write(append(wire.Bytes(), row.after...)) // The node may reset the stream before its end.
				time.Sleep(time.Second)                             // virtual
				if row.end != nil {
					must(0, row.end(st))
					time.Sleep(time.Second)
				}

				if got := a.sourceOf(block.Hash).Origin == chain.FromGossip; got != row.isDelivered {
					t.Errorf("the block has arrived: %t", got)
				}
				isRecorded := slices.ContainsFunc(a.reputation.Record(h.ID()).Events, func(e reputation.PeerEvent) bool {
					return e.Event == reputation.EventDropped && e.Reason == dropUnreadable.name
				})
				if isRecorded != row.isRecorded {
					t.Errorf("the peer's record has an unreadable message: %t", isRecorded)
				}
				isOpen := slices.Contains(gossipStreams(a.host, h.ID(), ma.P_TCP), deflatedProtocol)
				if want := row.end == nil && !row.isRecorded; isOpen != want {
					t.Errorf("the stream is open: %t", isOpen)
				}
			})
		})
	}
}

func TestGossipIsCompressedOnlyWhileThePeerOffersThat(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules, key := testRules(t, "one"), newKey()
		a := start(t, newMemory(rules), nil)
		awaitStreams := func(h host.Host, want protocol.ID) {
			t.Helper()
			awaitWithin(t, 15*time.Second, "two streams of "+string(want), func() bool {
				return slices.Equal(gossipStreams(a.host, h.ID(), ma.P_TCP), []protocol.ID{want, want}) && slices.Contains(a.Mesh(), h.ID())
			})
			must(0, h.Close())
			await(t, "the end of the connection", func() bool { return len(a.NodesAndReaders()) == 0 })
		}
		old, _ := hostWith(t, HostConfig{Key: key})
		joinAsStranger(t, old, a, unsignedGossip...)
		awaitStreams(old, pubsub.GossipSubID_v13)

		node := startWithHost(t, HostConfig{Key: key}, newMemory(rules), nil)
		node.dial(t, a)
		awaitStreams(node.host, deflatedProtocol)

		reader, _ := hostWith(t, HostConfig{Key: key})
		joinAsStranger(t, reader, a, unsignedGossip...)
		awaitStreams(reader, pubsub.GossipSubID_v13)
	})
}
