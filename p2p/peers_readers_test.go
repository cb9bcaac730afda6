package p2p

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"

	"github.com/lp2pnode/lp2pnode/chain"
)

// In a permissioned network, examples/subscribe needs the key of a member, and that member's node may be running.
func TestReaderWithTheKeyOfAConnectedNodeDoesNotHideIt(t *testing.T) {
	for _, leaves := range []string{"the reader", "the node"} {
		t.Run(leaves+" leaves", func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "readers")
				a := start(t, newMemory(rules), nil)
				key := newKey()
				hosts := map[string]host.Host{}
				for _, name := range []string{"the node", "the reader"} {
					h, _ := hostWith(t, HostConfig{Key: key})
					AnswerStatus(h, rules.Genesis().Hash, name)
					if name == "the node" {
						h.SetStreamHandler(syncProtocol, func(st network.Stream) { _ = st.Reset() })
					}
					time.Sleep(time.Second) // for libp2p to list the protocols
					if err := h.Connect(t.Context(), a.info()); err != nil {
						t.Fatal(err)
					}
					time.Sleep(time.Second) // for identify and the handshake
					if len(a.Nodes()) != 1 {
						t.Errorf("after %s has connected, the peer is no node", name)
					}
					hosts[name] = h
				}

				_ = hosts[leaves].Close()
				id := hosts[leaves].ID()
				await(t, "one connection to end", func() bool { return len(a.host.Network().ConnsToPeer(id)) == 1 })
				time.Sleep(time.Minute)
				if isNode := len(a.Nodes()) == 1; isNode != (leaves == "the reader") {
					t.Errorf("after %s has left, the peer is a node: %t", leaves, isNode)
				}
			})
		})
	}
}

// identifyingPeerstore completes the identify of a node just after it has answered a question about protocols.
type identifyingPeerstore struct{ peerstore.Peerstore }

func (s identifyingPeerstore) FirstSupportedProtocol(id peer.ID, protocols ...protocol.ID) (protocol.ID, error) {
	found, err := s.Peerstore.FirstSupportedProtocol(id, protocols...)
	return found, errors.Join(err, s.SetProtocols(id, syncProtocol), s.Put(id, agentKey, ""))
}

type identifyingHost struct{ host.Host }

func (h identifyingHost) Peerstore() peerstore.Peerstore {
	return identifyingPeerstore{h.Host.Peerstore()}
}

func TestNodeIsNoReaderWhileItIsBeingIdentified(t *testing.T) {
	simulate(t, func(t *testing.T) {
		h, _ := hostWith(t, HostConfig{Key: newKey()})
		n := &Network{host: identifyingHost{h}}
		if n.lacksChain("a node") {
			t.Error("it is taken for a reader")
		}
	})
}

func TestOnlyIdentifyDecidesWhetherAPeerIsAReader(t *testing.T) {
	refuseSync := func(h host.Host) { h.SetStreamHandler(syncProtocol, func(st network.Stream) { _ = st.Reset() }) }
	omitIdentify := func(h host.Host) {
		h.RemoveStreamHandler(identify.ID)
		h.Network().SetStreamHandler(func(st network.Stream) { _ = h.Mux().Handle(st) })
	}
	for name, row := range map[string]struct {
		agent        string
		prepare      func(host.Host)
		isConfigured bool
		isNode       bool
		endsWait     [2]bool // at once, and after a few seconds
	}{
		"a reader":                         {"", func(host.Host) {}, false, false, [2]bool{false, false}},
		"a reader with a node's agent":     {"lp2pnode/1.0.0", func(host.Host) {}, false, false, [2]bool{false, false}},
		"a reader that the user has named": {"reader", func(host.Host) {}, true, false, [2]bool{true, true}},
		"an embedded node that is busy":    {"shop/2", refuseSync, false, true, [2]bool{true, true}},
		"an ephemeral node":                {EphemeralAgent + "1", refuseSync, false, true, [2]bool{true, true}},
		"a peer without identify":          {"other", omitIdentify, false, true, [2]bool{false, true}},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				rules := testRules(t, "readers")
				a := start(t, newMemory(rules), nil, func(c *Config) { c.Configured = func(peer.ID) bool { return row.isConfigured } })
				h, _ := hostWith(t, HostConfig{Key: newKey(), Agent: row.agent})
				AnswerStatus(h, rules.Genesis().Hash, row.agent)
				row.prepare(h)
				time.Sleep(time.Second) // for libp2p to list the protocols
				if err := h.Connect(t.Context(), a.info()); err != nil {
					t.Fatal(err)
				}
				await(t, "the handshake", func() bool { return a.isHandshaked(h.ID()) })
				atOnce := a.Network.HasMetNetwork()
				time.Sleep(handshakeTimeout)
				if got := [2]bool{atOnce, a.Network.HasMetNetwork()}; got != row.endsWait {
					t.Errorf("want the miner's wait to end %v, got %v", row.endsWait, got)
				}
				_, hasClock := a.Clocks()[h.ID()]
				for what, counts := range map[string]bool{
					"the nodes":         slices.Contains(a.Nodes(), h.ID()),
					"the list":          a.Peers()[0].Kind == KindNode,
					"the counts":        a.CountPeers()[KindNode] == 1,
					"the clocks":        hasClock,
					"the peers of sync": len(a.client.Peers(func(chain.Head) bool { return true })) > 0,
				} {
					if counts != row.isNode {
						t.Errorf("want it to count as a node among %s: %t", what, row.isNode)
					}
				}

				if !slices.Contains(a.NodesAndReaders(), h.ID()) || !a.Peers()[0].Kind.HasStatus() {
					t.Error("users do not see it among the peers")
				}

				_ = h.Close()
				await(t, "it to leave", func() bool { return len(a.NodesAndReaders()) == 0 })
				time.Sleep(time.Hour) // libp2p forgets its protocols
				if left := a.Peers()[0]; (left.Kind == KindReader) == row.isNode {
					t.Errorf("after it has left, it is listed with the kind %d", left.Kind)
				}
			})
		})
	}
}
