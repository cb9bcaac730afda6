package p2p

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
)

func TestFirstConnectionDecidesHowAPeerWasFound(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		var source atomic.Value
		source.Store("mdns")
		a.SetDiscovery(dialsFrom{source: &source})
		b.SetDiscovery(dialsFrom{source: &source})
		check := func(when string) {
			t.Helper()
			for _, side := range []struct {
				node, peer *testNode
				want       string
			}{{a, b, "mdns"}, {b, a, "inbound"}} {
				if got := side.node.peer(side.peer).FoundBy; got != side.want {
					t.Errorf("%s: want %s, got %q", when, side.want, got)
				}
				if log := side.node.log; log.count("found_by="+side.want) != 1 || log.count("found_by") != 1 {
					t.Errorf("%s: want the log to say once that the peer was found by %s", when, side.want)
				}
			}
		}
		a.dial(t, b)
		awaitMesh(t, a, b)
		check("connected")

		source.Store("book")
		_ = a.host.Network().ClosePeer(b.host.ID())
		time.Sleep(time.Second)
		check("disconnected")
		b.dial(t, a)
		await(t, "another handshake", func() bool { return a.isHandshaked(b.host.ID()) && b.isHandshaked(a.host.ID()) })
		check("connected in the other direction")

		if _, err := a.Ban(b.host.ID(), time.Hour, ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		a.Network.mu.Lock()
		a.departed = nil // as after many other peers
		a.Network.mu.Unlock()
		b.dialUntil(t, a, "the refusal", func() bool { return a.peer(b).ID != "" })
		check("banned")
	})
}

func TestLogDoesNotGuessHowAPeerWasFound(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		if a.log.count("found_by") != 0 || a.peer(b).FoundBy != "" {
			t.Error("a network without a connector claims to know the source of a dial")
		}
	})
}

// dialsFrom is a Discovery whose dials all have one source.
type dialsFrom struct {
	noDiscovery
	source *atomic.Value
}

func (d dialsFrom) DialSource(peer.ID) string { return d.source.Load().(string) }
