package p2p

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestGossipOutlivesTheLossOfItsStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		for round := range 6 {
			for _, st := range a.host.Network().ConnsToPeer(b.host.ID())[0].GetStreams() {
				if slices.Contains(gossipProtocols, st.Protocol()) && st.Stat().Direction == network.DirOutbound {
					_ = st.Reset()
				}
			}
			time.Sleep(4 * time.Second) // virtual
			if err := b.PublishBlock(t.Context(), b.mine(t, 1, "")); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Second)
			block := a.mine(t, 1, "")
			if err := a.PublishBlock(t.Context(), block); err != nil {
				t.Fatal(err)
			}
			awaitTip(t, b, block.Hash)
			if src := b.sourceOf(block.Hash); src.Origin != chain.FromGossip {
				t.Fatalf("after loss %d, the block came from %+v", round+1, src)
			}
		}
	})
}

func TestFewStreamsGoToAPeerThatResetsGossip(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		var streams atomic.Int32
		for _, id := range gossipProtocols {
			b.host.SetStreamHandler(id, func(st network.Stream) {
				streams.Add(1)
				_ = st.Reset()
			})
		}
		a.dial(t, b)
		time.Sleep(5 * time.Minute)
		if got := streams.Load(); got < 10 || got > 25 {
			t.Errorf("want 10 to 25 streams in five minutes, got %d", got)
		}
	})
}
