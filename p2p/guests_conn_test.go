package p2p

import (
	"io"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
)

func TestReceiveWindowOfAGuestDoesNotGrow(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "guests")
		a, _ := startHosting(t, newMemory(rules), 1)
		b := start(t, newMemory(rules), nil)
		b.dial(t, a)
		guest := newSubscriber(t).visit(t, a)

		const read = 4 << 20
		a.host.SetStreamHandler("/stalls", func(st network.Stream) { _, _ = io.CopyN(io.Discard, st, read) })
		st := must(guest.host.NewStream(t.Context(), a.host.ID(), "/stalls"))
		_ = st.SetWriteDeadline(time.Now().Add(time.Minute))
		written, _ := st.Write(make([]byte, 2*read))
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
