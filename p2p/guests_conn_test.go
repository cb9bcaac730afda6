package p2p

import (
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/peerlink"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

func TestReceiveWindowOfAGuestDoesNotGrow(t *testing.T) {
	simulate(t, func(t *testing.T) {
		networks.Store(t, simnet.NewNetwork(simnet.Latencies{{20 * time.Millisecond}}, 1)) // Windows grow with the round trip.
		rules := testRules(t, "guests")
		a, _ := startHosting(t, newMemory(rules), 1)
		b := start(t, newMemory(rules), nil)
		b.dial(t, a)
		lan, _ := networks.Load(t)
		machine := must(lan.(*simnet.Network).AddMachine(0, simnet.Bandwidth{Up: 1e9, Down: 1e9}))
		unpaced := must(NewHost(HostConfig{Key: newKey(), Options: append(onMachine(machine), libp2p.Muxer(yamux.ID, yamux.DefaultTransport))}))
		defer unpaced.Close()
		guest := newProgram(t, unpaced, pubsub.NewGossipSub).visit(t, a)

		const read = 2500 << 10
		a.host.SetStreamHandler("/stalls", func(st network.Stream) { _, _ = io.CopyN(io.Discard, st, read) })
		st := must(guest.host.NewStream(t.Context(), a.host.ID(), "/stalls"))
		_ = st.SetWriteDeadline(time.Now().Add(time.Minute))
		written, _ := st.Write(make([]byte, 4*read))
		if buffered := written - read; buffered < 0 || buffered > 256<<10 {
			t.Errorf("want at most the first window of yamux in a stream that the node has stopped reading, got %d bytes", buffered)
		}

		for id, mayGrow := range map[peer.ID]bool{guest.host.ID(): false, b.host.ID(): true} {
			ofQUIC := a.host.Network().ConnsToPeer(id)[0].Scope().(network.ConnManagementScope)
			ofYamux := must(ofQUIC.PeerScope().BeginSpan())
			defer ofYamux.Done()
			for _, scope := range []network.ResourceScope{ofQUIC, ofYamux} {
				if err := scope.ReserveMemory(1, network.ReservationPriorityMedium); (err == nil) != mayGrow {
					t.Errorf("want memory for a wider window: %t, got %v", mayGrow, err)
				}
			}
		}
	})
}

func TestSlowGuestsDoNotExcuseTheSilenceOfAPeer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "guests")
		a, _ := startHosting(t, newMemory(rules), 1)
		b := start(t, newMemory(rules), nil)
		b.dial(t, a)
		lan, _ := networks.Load(t)
		machine := must(lan.(*simnet.Network).AddMachine(0, simnet.Bandwidth{Up: 16_000, Down: 16_000}))
		slow := must(NewHost(HostConfig{Key: newKey(), Options: onMachine(machine)}))
		defer slow.Close()
		newProgram(t, slow, pubsub.NewGossipSub).subscribe(t).visit(t, a)
		awaitWithin(t, time.Minute, "the guest", func() bool { return a.isGuest(slow.ID()) })
		time.Sleep(10 * time.Second)

		isExcused := func(id peer.ID) bool {
			return !peerlink.Of(a.host.Network().ConnsToPeer(id)[0]).IsDeadAfter(transfer.Silence)
		}
		must(a.AddBlocks(chain.Source{}, child(a.memory.Tip(), "large", records(rules, 400)...)))
		awaitWithin(t, time.Minute, "the guest's link to be congested", func() bool { return isExcused(slow.ID()) })
		if isExcused(b.host.ID()) {
			t.Error("the peer may be silent for minutes")
		}
	})
}
