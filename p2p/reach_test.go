package p2p

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	relayclient "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"
)

func TestOnlyPeersOfTheChainGetRelayed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		relay, member, other := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil), newTestHost(t)
		service, err := (&reachability{n: relay.Network}).newRelay()
		if err != nil {
			t.Fatal(err)
		}
		defer service.Close()
		member.dial(t, relay)
		if err := other.Connect(t.Context(), relay.info()); err != nil {
			t.Fatal(err)
		}
		for _, row := range []struct {
			name string
			host host.Host
			ok   bool
		}{{"a peer of the chain", member.host, true}, {"a stranger", other, false}} {
			got, err := relayclient.Reserve(t.Context(), row.host, relay.info())
			if (err == nil) != row.ok {
				t.Errorf("%s: want a reservation: %t, got %v", row.name, row.ok, err)
			}
			if row.ok && (got.LimitData != 0 || got.LimitDuration != 0) {
				t.Errorf("want relayed connections without limits, got %+v", got)
			}
		}
		if (relayPolicy{relay.Network}).AllowConnect(other.ID(), nil, member.host.ID()) {
			t.Error("want no relayed connection from a stranger")
		}
	})
}

// The peerstore lacks a protocol if libp2p drops an identify push, or reads an older identify
// message after it.
func TestRelayIsFoundWithoutIdentifyPush(t *testing.T) {
	simulate(t, func(t *testing.T) {
		relay, home, stalling := startLine(t, testRules(t, "one"))
		home.host.RemoveStreamHandler(identify.IDPush)
		defer must((&reachability{n: relay.Network}).newRelay()).Close()
		stalling.host.Network().SetStreamHandler(func(network.Stream) {})
		await(t, "an address at the relay", searchRelay(t, home))
	})
}

func TestRelayThatStartsLaterIsFound(t *testing.T) {
	simulate(t, func(t *testing.T) {
		relay, home, _ := startLine(t, testRules(t, "one"))
		home.host.RemoveStreamHandler(identify.IDPush)
		reserved := searchRelay(t, home)
		time.Sleep(time.Second) // virtual time, for the first search
		if reserved() {
			t.Fatal("the node has an address at a peer that does not relay")
		}
		defer must((&reachability{n: relay.Network}).newRelay()).Close()
		awaitWithin(t, 10*time.Second, "an address at the relay", reserved)
	})
}

// searchRelay gives the peers of a node public addresses, and makes the node search for a relay.
func searchRelay(t *testing.T, home *testNode) (reserved func() bool) {
	for _, id := range home.NodesAndReaders() {
		home.host.Peerstore().AddAddr(id, ma.StringCast("/ip4/5.5.1.1/tcp/9470"), time.Hour)
	}
	updates := must(home.host.EventBus().Subscribe(new(event.EvtAutoRelayAddrsUpdated)))
	t.Cleanup(func() { _ = updates.Close() })
	go runReach(t.Context(), home.Network)
	return func() bool { return len(updates.Out()) > 0 }
}

func TestRouterIsNotAskedWithoutPeersElsewhere(t *testing.T) {
	simulate(t, func(t *testing.T) {
		h, other := newTestHost(t), start(t, newMemory(testRules(t, "one")), nil)
		m := newPortMapper(h.Network())
		defer m.Close()
		if err := h.Connect(t.Context(), other.info()); err != nil {
			t.Fatal(err)
		}
		m.connected(h.Network(), h.Network().Conns()[0])
		if m.current() != nil {
			t.Error("a connection on this machine started the search for a router")
		}
	})
}

func TestHolePunchIsRetriedSoonAndThenRarely(t *testing.T) {
	var got []int
	for age := time.Second; age < time.Hour; age += punchInterval {
		if punchDue(age) {
			got = append(got, int(age.Seconds()))
		}
	}
	if want := []int{6, 11, 21, 41, 81, 161}; !slices.Equal(got, want) {
		t.Errorf("want retries after %v s, got %v", want, got)
	}
}

func TestPortIsMappedDespitePublicIPv6(t *testing.T) {
	for _, row := range []struct {
		own, remote string
		want        bool
	}{
		{"/ip6/2a00:1:2:3::5", "/ip4/5.5.1.1", true},
		{"/ip6/2a00:1:2:3::5", "/ip6/2a00:9::1", true},
		{"/ip6/2a00:1:2:3::5", "/ip6/2a00:1:2:3::6", false},
		{"/ip4/5.5.1.2", "/ip4/5.5.1.1", false},
	} {
		own := []ma.Multiaddr{ma.StringCast("/ip4/192.168.1.5"), ma.StringCast(row.own)}
		if got := needsMapping(own, ma.StringCast(row.remote)); got != row.want {
			t.Errorf("%+v: got %t", row, got)
		}
	}
}
