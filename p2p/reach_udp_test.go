package p2p

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	identifypb "github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	"github.com/libp2p/go-msgio/pbio"
	ma "github.com/multiformats/go-multiaddr"
)

func TestUDPProbeAcceptsOnlyAnAddressThatThePeerCanHaveSeen(t *testing.T) {
	prober, other := newTestHost(t), newTestHost(t)
	loopback := ma.StringCast("/ip4/127.0.0.1/udp/0/quic-v1")
	for _, swarm := range []network.Network{prober.Network(), other.Network()} {
		if err := swarm.Listen(loopback); err != nil {
			t.Fatal(err)
		}
	}
	ask := func() (ma.Multiaddr, error) {
		return askObservedAddr(t.Context(), prober.Network(), other.ID(), other.Network().ListenAddresses()[0])
	}
	if got, err := ask(); err != nil || !got.Equal(prober.Network().ListenAddresses()[0]) {
		t.Fatalf("want the address on which the prober listens, got %v, %v", got, err)
	}
	for _, text := range []string{"/ip4/127.0.0.1/tcp/1", "/dns4/localhost/udp/1/quic-v1", "/ip6/::1/udp/1/quic-v1", "/ip4/127.0.0.1/udp/1/quic-v1/webtransport"} {
		other.SetStreamHandler(identify.ID, func(s network.Stream) {
			defer s.Close()
			_ = pbio.NewDelimitedWriter(s).WriteMsg(&identifypb.Identify{ObservedAddr: ma.StringCast(text).Bytes()})
		})
		if got, err := ask(); err == nil {
			t.Errorf("the prober accepts %s", got)
		}
	}
}

// relayedConn is a relayed connection of a certain age.
type relayedConn struct {
	network.Conn
	age time.Duration
}

func (relayedConn) RemoteMultiaddr() ma.Multiaddr {
	return ma.StringCast("/ip4/127.0.0.1/tcp/1/p2p-circuit")
}

func (c relayedConn) Stat() network.ConnStats {
	return network.ConnStats{Opened: time.Now().Add(-c.age)}
}

func TestUDPProbesEndWithTheLastHolePunch(t *testing.T) {
	simulate(t, func(t *testing.T) {
		punchFollows := false
		for age := time.Hour; age >= 0; age -= time.Second {
			punchFollows = punchFollows || punchDue(age)
			if got := awaitsPunch(relayedConn{age: age}); got != punchFollows {
				t.Fatalf("after %v: got %t", age, got)
			}
		}
	})
}
