package bootstrap

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/security/noise"

	"github.com/lp2pnode/lp2pnode/internal/peerlink"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
)

// measuredHost returns a host on a new simulated machine, whose connections measure their round trips.
func measuredHost(t *testing.T, lan *simnet.Network) (host.Host, *simnet.Machine) {
	m, err := lan.AddMachine(0, simnet.Bandwidth{Up: 1e9, Down: 1e9})
	if err != nil {
		t.Fatal(err)
	}
	h, err := libp2p.New(append(m.HostOptions(),
		libp2p.Security(noise.ID, peerlink.NewSecurity),
		libp2p.Muxer(yamux.ID, peerlink.Muxer()),
		libp2p.ListenAddrStrings(fmt.Sprintf("/ip4/%s/tcp/9470", m.Addr())),
	)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h, m
}

func TestPeerBehindAQueueGetsNoEarlyQuestions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // until the last timeouts of libp2p have ended their goroutines
		lan := simnet.NewNetwork(simnet.OneLAN(), 1)
		a, _ := measuredHost(t, lan)
		b, machine := measuredHost(t, lan)
		var questions atomic.Int32
		b.SetStreamHandler(peersProtocol, func(st network.Stream) {
			questions.Add(1)
			_, _ = st.Write([]byte(`{"peers":[]}` + "\n"))
			_ = st.Close()
		})
		if err := a.Connect(t.Context(), peer.AddrInfo{ID: b.ID(), Addrs: b.Network().ListenAddresses()}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		machine.SetDelay(time.Second)
		link := peerlink.Of(a.Network().ConnsToPeer(b.ID())[0])
		for range 5 {
			link.Probe()
			time.Sleep(2 * time.Second)
		}
		c, err := New(a, Config{Network: testNetwork{host: a}})
		if err != nil {
			t.Fatal(err)
		}
		stop := runUntil(t, c)
		time.Sleep(maxAskInterval - time.Second)
		stop()
		if got := questions.Load(); got != 1 {
			t.Errorf("want one question within two minutes, got %d", got)
		}
	})
}
