package p2p

import (
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	relayclient "github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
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
