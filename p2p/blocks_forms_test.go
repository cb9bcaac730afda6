package p2p

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/chain"
)

// subscriber is a plain GossipSub peer of a node.
type subscriber struct {
	*pubsub.Topic
	mu        sync.Mutex
	received  [][]byte // with copies
	announced []string
}

// subscribeTo connects a peer that lists these protocols. Outside the mesh, it gets messages only by IWANT.
func subscribeTo(t *testing.T, a *testNode, name string, inMesh bool, protocols ...protocol.ID) *subscriber {
	s, h := &subscriber{}, newTestHost(t)
	AnswerStatus(h, a.Network.rules.Genesis().Hash, "subscriber")
	for _, p := range protocols {
		h.SetStreamHandler(p, func(st network.Stream) { _ = st.Reset() })
	}
	params := pubsub.DefaultGossipSubParams()
	if !inMesh {
		params.D, params.Dlo, params.Dhi, params.Dout, params.Dscore = 0, 0, 0, 0, 0
	}
	ctx, cancel := context.WithCancel(context.Background())
	t.Cleanup(cancel)
	ps := must(pubsub.NewGossipSub(ctx, h, pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign), pubsub.WithNoAuthor(),
		pubsub.WithMessageIdFn(messageID), pubsub.WithGossipSubParams(params),
		pubsub.WithAppSpecificRpcInspector(func(_ peer.ID, rpc *pubsub.RPC) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			for _, m := range rpc.Publish {
				s.received = append(s.received, m.Data)
			}
			for _, ihave := range rpc.GetControl().GetIhave() {
				s.announced = append(s.announced, ihave.MessageIDs...)
			}
			return nil
		})))
	s.Topic = must(ps.Join(name))
	must(s.Relay())
	if err := h.Connect(ctx, a.info()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(3 * time.Second) // virtual; heartbeats settle the mesh
	return s
}

// requireOnly fails unless the subscriber got this message once, and heard of no other.
func (s *subscriber) requireOnly(t *testing.T, who string, want []byte) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.received) != 1 || !bytes.Equal(s.received[0], want) {
		t.Errorf("%s: want one message of %d bytes, got %.600q", who, len(want), s.received)
	}
	if others := without(slices.Clone(s.announced), messageID(blockMessage(want))); len(others) > 0 {
		t.Errorf("%s: %d announced ids are not that of its message", who, len(others))
	}
}

// blockOfSize returns the first block of a chain, with exactly so many bytes.
func blockOfSize(rules *chain.Rules, size int) *chain.Block {
	withText := func(length int) *chain.Block {
		last := rules.Sign(chain.Transaction{Nonce: 30, Data: strings.Repeat("x", length)}, make([]byte, 32))
		return child(rules.GenesisState(), "", append(records(rules, 30), last)...)
	}
	return withText(size - len(withText(0).Raw()))
}

func TestEachPeerGetsAFormThatItAccepts(t *testing.T) {
	for _, size := range []int{16384, 16385} {
		for _, origin := range []string{"mined", "whole", "compact"} {
			t.Run(fmt.Sprint(size, " ", origin), func(t *testing.T) {
				simulate(t, func(t *testing.T) { testForms(t, size, origin) })
			})
		}
	}
}

func testForms(t *testing.T, size int, origin string) {
	rules := testRules(t, "one")
	a, block := start(t, newMemory(rules), nil), blockOfSize(rules, size)
	bySize := map[int][]byte{16384: block.Raw(), 16385: block.Compact()}[len(block.Raw())]
	var checks []func()
	for _, inMesh := range []bool{false, true} {
		for _, kind := range []struct {
			protocols []protocol.ID
			want      []byte
		}{
			{nil, block.Raw()},
			{[]protocol.ID{transactionsProtocol}, block.Raw()},
			{[]protocol.ID{transactionsProtocol, syncProtocol}, bySize},
		} {
			s := subscribeTo(t, a, topicBlocks, inMesh, kind.protocols...)
			checks = append(checks, func() { s.requireOnly(t, fmt.Sprint(kind.protocols, " in mesh: ", inMesh), kind.want) })
		}
	}
	if got := len(a.Mesh()); got != 3 {
		t.Fatalf("want three peers in the mesh, got %d", got)
	}
	var err error
	switch origin {
	case "mined":
		must(a.AddBlocks(chain.Source{}, block))
		err = a.PublishBlock(t.Context(), block)
	case "whole":
		err = subscribeTo(t, a, topicBlocks, true).Publish(t.Context(), block.Raw())
	case "compact":
		fillPools(t, block.Transactions, a)
		err = subscribeTo(t, a, topicBlocks, true, transactionsProtocol, syncProtocol).Publish(t.Context(), block.Compact())
	}
	if err != nil {
		t.Fatal(err)
	}
	awaitTip(t, a, block.Hash)
	time.Sleep(8 * time.Second) // virtual; until the last announcement
	for _, check := range checks {
		check()
	}
}

func TestPeerThatHasJustStartedIsAskedWhichFormsItAccepts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := startPair(t)
		must(0, a.host.Peerstore().RemoveProtocols(b.host.ID(), syncProtocol))
		if a.gossip.translator.RuleFor(t.Context(), b.host.ID()) != nil {
			t.Error("a node whose list of protocols is incomplete gets only whole blocks")
		}
	})
}

// Otherwise, a node whose link is too slow for identify would get each transaction twice.
func TestNodeWithoutIdentifyIsKeptOffTheTopicOfTransactions(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, newMemory(testRules(t, "one")), nil)
		for i, c := range []struct {
			known        protocol.ID
			isIdentified bool
			usesTopic    bool
		}{
			{syncProtocol, false, false},
			{syncProtocol, true, true},
			{statusProtocol, false, true},
			{transactionsProtocol, true, false},
		} {
			id := peer.ID(fmt.Sprint(i))
			must(0, a.host.Peerstore().AddProtocols(id, c.known))
			if c.isIdentified {
				must(0, a.host.Peerstore().Put(id, agentKey, ""))
			}
			if got := a.gossip.usesTopic(id, topicTransactions); got != c.usesTopic {
				t.Errorf("%+v: got %v", c, got)
			}
		}
	})
}

func TestProtocolsThatPeersProbeAreRegisteredBeforeGossip(t *testing.T) {
	simulate(t, func(t *testing.T) {
		listed := start(t, newMemory(testRules(t, "one")), nil).host.Mux().Protocols() // in the order of their registration
		firstOfGossip := slices.IndexFunc(listed, func(p protocol.ID) bool { return slices.Contains(gossipProtocols, p) })
		for _, p := range []protocol.ID{syncProtocol, transactionsProtocol, bothFormsProtocol} {
			if at := slices.Index(listed, p); at < 0 || at > firstOfGossip {
				t.Errorf("want %s before the protocols of GossipSub, got %v", p, listed)
			}
		}
	})
}

func TestProbeOfTheLastReleaseIsAnswered(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, b := startPair(t)
		answer, err := io.ReadAll(must(a.host.NewStream(t.Context(), b.host.ID(), "/lp2p/blocks/2")))
		if err != nil || len(answer) > 0 {
			t.Errorf("want a stream that is closed without data, got %q and %v", answer, err)
		}
	})
}

func TestBlocksOfTheCompactTestsAreLarge(t *testing.T) {
	rules := testRules(t, "one")
	if b := child(rules.GenesisState(), "", records(rules, manyRecords)...); formFor(b) != compactForm {
		t.Errorf("a block of %d bytes travels whole", len(b.Raw()))
	}
}

func TestTopicCarriesTransactionsOnlyForPeersWithoutStreams(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b, c := startLine(t, rules)
		s, txs := subscribeTo(t, a, topicTransactions, true), records(rules, 2)
		fillPools(t, txs[:1], c)
		c.PublishTransaction(txs[0])
		await(t, "the transaction on the topic", func() bool {
			s.mu.Lock()
			defer s.mu.Unlock()
			return len(s.received) == 1 && bytes.Equal(s.received[0], txs[0].Raw())
		})
		if err := s.Publish(t.Context(), txs[1].Raw()); err != nil {
			t.Fatal(err)
		}
		await(t, "the transaction from the topic", func() bool { return len(c.TransactionIDs(2)) == 2 })
		if a.gossip.inTxMesh(b.host.ID()) || b.gossip.inTxMesh(a.host.ID()) {
			t.Error("nodes with streams use the topic among themselves")
		}
	})
}
