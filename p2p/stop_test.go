package p2p

import (
	"context"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
)

// networkWithHandler returns a network in which a peer has opened a stream for serve, and that peer's machine.
func networkWithHandler(t *testing.T, serve func(lineStream) error) (*Network, *simnet.Machine) {
	m := newMemory(testRules(t, "one"))
	h, addr := hostWith(t, HostConfig{Key: newKey()})
	a := must(New(h, m, m, Config{Rules: m.rules}))
	must(0, h.Network().Listen(addr))
	lan, _ := networks.Load(t)
	machine := must(lan.(*simnet.Network).AddMachine(0, simnet.Bandwidth{Up: 1e9, Down: 1e9}))
	other := must(NewHost(HostConfig{Key: newKey(), Options: machine.HostOptions()}))
	t.Cleanup(func() { _ = other.Close() })
	must(0, other.Connect(t.Context(), peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}))
	began := make(chan struct{})
	a.server.handle(t.Context(), "/test", func(_ context.Context, _ *remote, st lineStream) error {
		close(began)
		return serve(st)
	})
	must(must(other.NewStream(t.Context(), h.ID(), "/test")).Write([]byte("x")))
	<-began
	return a, machine
}

func TestCloseDoesNotWaitForAPeerWithoutPower(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, machine := networkWithHandler(t, func(st lineStream) error {
			_, err := st.Write(make([]byte, megabyte))
			return err
		})
		machine.PowerOff()
		began := time.Now()
		must(0, a.Close())
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("Close took %v of virtual time", took)
		}
	})
}

// A subscription that nobody reads blocks the host's events under a mutex, which stops the time of a simulation.
func TestHostEmitsEventsWhileCloseWaitsForAHandler(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, _ := networkWithHandler(t, func(lineStream) error {
			time.Sleep(time.Second)
			return nil
		})
		closed := make(chan error)
		go func() { closed <- a.Close() }()
		events := must(a.host.EventBus().Emitter(new(event.EvtPeerIdentificationCompleted)))
		began := time.Now()
		for range 100 {
			must(0, events.Emit(event.EvtPeerIdentificationCompleted{Peer: "gone", Conn: a.host.Network().Conns()[0]}))
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the events waited for %v", waited)
		}
		must(0, <-closed)
	})
}
