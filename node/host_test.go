package node_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/programhost"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

const echoProtocol = "/test/echo/1"

// startProgram runs a node whose program repeats what it reads from a stream.
func startProgram(t *testing.T, cfg node.Config) *nodetest.Node {
	t.Helper()
	n := nodetest.Open(t, cfg)
	n.Host().SetStreamHandler(echoProtocol, func(st network.Stream) {
		defer st.Close()
		_, _ = io.Copy(st, st) // The other side notices a failure.
	})
	return nodetest.Run(t, n)
}

// startTwoPrograms returns two connected nodes. The second one has the configuration.
func startTwoPrograms(t *testing.T, cfg node.Config) (first, second *nodetest.Node) {
	t.Helper()
	other := nodetest.Config()
	other.Params = cfg.Params
	first = startProgram(t, other)
	cfg.Bootstrap = first.Addrs()
	second = startProgram(t, cfg)
	nodetest.AwaitPeers(t, 1, first, second)
	return first, second
}

// openEcho returns a stream on which the program of another node has answered.
func openEcho(t *testing.T, from, to *nodetest.Node) (network.Stream, error) {
	if err := from.Host().Connect(t.Context(), peer.AddrInfo{ID: to.Host().ID(), Addrs: to.Host().Addrs()}); err != nil {
		return nil, err
	}
	st, err := from.Host().NewStream(t.Context(), to.Host().ID(), echoProtocol)
	if err != nil {
		return nil, err
	}
	if err := echo(st); err != nil {
		return nil, errors.Join(err, st.Reset())
	}
	return st, nil
}

func echo(st network.Stream) error {
	if _, err := st.Write([]byte{1}); err != nil {
		return err
	}
	_, err := io.ReadFull(st, make([]byte, 1))
	return err
}

// joinChat starts a GossipSub on the host, as a program may without Node.GossipSub.
func joinChat(t *testing.T, n *nodetest.Node) *pubsub.Topic {
	t.Helper()
	gossip, err := pubsub.NewGossipSub(t.Context(), n.Host(), pubsub.WithGossipSubProtocols(
		[]protocol.ID{"/chat/meshsub/1.2.0"},
		func(f pubsub.GossipSubFeature, _ protocol.ID) bool {
			return pubsub.GossipSubDefaultFeatures(f, pubsub.GossipSubID_v12)
		}))
	succeed(t, err)
	topic, err := gossip.Join("chat")
	succeed(t, err)
	return topic
}

// requireBlocksFlow mines a block on each of two nodes, and waits until the other one has it.
func requireBlocksFlow(t *testing.T, a, b *nodetest.Node) {
	t.Helper()
	nodetest.AwaitHeight(t, grow(t, a, "there")[0].Height, b)
	nodetest.AwaitHeight(t, grow(t, b, "back")[0].Height, a)
}

func TestProgramHasAProtocolAndATopicAlsoWithANodeSigner(t *testing.T) {
	t.Parallel()
	plain, signed := startTwoPrograms(t, newKeyDirectory(t, signerOf(7)))
	_, there := openEcho(t, signed, plain)
	_, back := openEcho(t, plain, signed)
	succeed(t, there, back)

	messages, err := joinChat(t, plain).Subscribe()
	succeed(t, err)
	var author atomic.Value
	go func() {
		if m, err := messages.Next(t.Context()); err == nil { // GossipSub has verified the signature.
			author.Store(m.GetFrom().String())
		}
	}()
	gossip, err := signed.GossipSub(t.Context(), "/chat/meshsub/1.2.0")
	succeed(t, err)
	chat, err := gossip.Join("chat")
	succeed(t, err)
	nodetest.Await(t, "a message", func() bool { return chat.Publish(t.Context(), []byte("hello")) == nil && author.Load() != nil })
	if author.Load() != signed.ID() {
		t.Errorf("want a message of %s, got one of %s", signed.ID(), author.Load())
	}
	requireBlocksFlow(t, plain, signed)
}

func TestMistakesOfAProgramFailAndLeaveTheNodeIntact(t *testing.T) {
	t.Parallel()
	cfg := nodetest.Config()
	n := startProgram(t, cfg)
	requirePanic := func(what string, mistake func()) {
		t.Helper()
		defer func() {
			if got := fmt.Sprint(recover()); !strings.Contains(got, "Node.GossipSub") {
				t.Errorf("%s: want a panic with the remedy, got %s", what, got)
			}
		}()
		mistake()
	}
	requirePanic("a default GossipSub", func() { _, _ = pubsub.NewGossipSub(t.Context(), n.Host()) })
	for _, id := range []protocol.ID{"", pubsub.GossipSubID_v12} {
		if _, err := n.GossipSub(t.Context(), id); err == nil || !strings.Contains(err.Error(), "an id of your own") {
			t.Errorf("a GossipSub with the id %q: want an error with the remedy, got %v", id, err)
		}
	}
	refusal := errors.New("a bad option")
	if _, err := n.GossipSub(t.Context(), "/chat/1", func(*pubsub.PubSub) error { return refusal }); !errors.Is(err, refusal) {
		t.Errorf("want the error of the program's option, got %v", err)
	}
	n.Host().RemoveStreamHandler(echoProtocol)
	for _, id := range n.Host().Mux().Protocols() {
		requirePanic(string(id), func() { n.Host().RemoveStreamHandler(id) })
	}
	if err := n.Host().Close(); err == nil || !strings.Contains(err.Error(), "Node.Close") {
		t.Errorf("want Close to name Node.Close, got %v", err)
	}
	cfg.Bootstrap = n.Addrs()
	requireBlocksFlow(t, n, nodetest.Start(t, cfg))
}

func TestProgramGetsOnlyItsShareOfTheStreamsToAPeer(t *testing.T) {
	t.Parallel()
	a, b := startTwoPrograms(t, nodetest.Config())
	const calls = 100
	streams := make(chan network.Stream, calls)
	var callers sync.WaitGroup
	for range calls {
		callers.Go(func() {
			st, err := openEcho(t, a, b)
			if err == nil {
				streams <- st
			} else if !errors.Is(err, network.ErrResourceLimitExceeded) || !strings.Contains(err.Error(), "a program may have 16") {
				t.Errorf("want a refusal that names the limit, got %v", err)
			}
		})
	}
	callers.Wait()
	if len(streams) != programhost.StreamsPerPeer {
		t.Fatalf("want %d streams, got %d", programhost.StreamsPerPeer, len(streams))
	}

	// The receiver keeps the limit also against a peer that ignores it.
	extra, err := a.Host().Network().NewStream(t.Context(), b.Host().ID())
	succeed(t, err)
	err = multistream.SelectProtoOrFail(protocol.ID(echoProtocol), extra) // The reset may overtake the answer.
	if err == nil {
		err = echo(extra)
	}
	if !errors.Is(err, network.ErrReset) {
		t.Errorf("want a further stream reset, got %v", err)
	}

	requireBlocksFlow(t, a, b)
	succeed(t, (<-streams).Reset())
	nodetest.Await(t, "a stream in place of the one that has ended", func() bool {
		_, err := openEcho(t, a, b)
		return err == nil
	})
}

func TestOnlyMembersReachAProgram(t *testing.T) {
	t.Parallel()
	cfg := nodetest.Config()
	stranger := startProgram(t, cfg)
	cfg.MembersOnly = true
	owner := startProgram(t, cfg)
	cfg = newMember(t, owner)
	cfg.MembersOnly = true
	member := startProgram(t, cfg)
	nodetest.Await(t, "the list", func() bool { return !member.Admission().Members().Waiting() })
	if _, err := openEcho(t, stranger, owner); err == nil {
		t.Error("a stranger reaches the program")
	}
	if _, err := openEcho(t, owner, stranger); err == nil {
		t.Error("the program reaches a stranger")
	}
	st, err := openEcho(t, member, owner)
	succeed(t, err)
	_, err = owner.Admission().Members().Remove(chain.Address(member.ID()))
	succeed(t, err)
	nodetest.Await(t, "the end of the removed member's stream", func() bool { return echo(st) != nil })
}

func TestBanEndsTheStreamsOfAProgram(t *testing.T) {
	t.Parallel()
	n, banned := startTwoPrograms(t, nodetest.Config())
	st, err := openEcho(t, banned, n)
	succeed(t, err)
	_, err = n.Network().Ban(banned.Host().ID(), time.Hour, "")
	succeed(t, err)
	nodetest.Await(t, "the end of the stream", func() bool { return echo(st) != nil })
	if _, err := openEcho(t, banned, n); err == nil {
		t.Error("a banned peer reaches the program")
	}
}
