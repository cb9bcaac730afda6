package p2p

import (
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
)

func listeningHost(t *testing.T, cfg HostConfig) host.Host {
	h, addr := hostWith(t, cfg)
	must(0, h.Network().Listen(addr))
	return h
}

func connectTo(t *testing.T, from, to host.Host) error {
	return from.Connect(t.Context(), peer.AddrInfo{ID: to.ID(), Addrs: to.Network().ListenAddresses()})
}

func TestPrivateAddressGetsTheWholeTimeForADial(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const oneWay = 1200 * time.Millisecond
		networks.Store(t, simnet.NewNetwork(simnet.Latencies{{oneWay}}, 1))
		server, addr := hostWith(t, HostConfig{Key: newKey()})
		must(0, server.Network().Listen(addr))
		client := newTestHost(t)
		client.Peerstore().AddAddrs(server.ID(), []ma.Multiaddr{addr}, time.Hour)
		began := time.Now()
		_, err := client.Network().DialPeer(t.Context(), server.ID())
		if took := time.Since(began); err != nil || took <= dialTimeout/2 { // in virtual time
			t.Errorf("want a dial of %s that succeeds after more than %v, got %v after %v", addr, dialTimeout/2, err, took)
		}
	})
}

func TestConnectionsArePrunedOnlyAboveMaxPeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const limit = 4
		h := listeningHost(t, HostConfig{Key: newKey(), MaxPeers: limit})
		leftAfter := func(added int) int {
			for range added {
				must(0, connectTo(t, newTestHost(t), h))
			}
			time.Sleep(3 * connsGrace) // virtual
			return len(h.Network().Conns())
		}
		if left := leftAfter(limit); left != limit {
			t.Errorf("want all %d connections kept, got %d", limit, left)
		}
		if left := leftAfter(1); left > limit {
			t.Errorf("want at most %d connections kept, got %d", limit, left)
		}
	})
}
