package p2p

import (
	"crypto/rand"
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// onHandshake is a gater that admits everybody, and calls a function at the end of each handshake.
type onHandshake struct {
	gater
	call func()
}

func (onHandshake) InterceptPeerDial(peer.ID) bool { return true }

func (g onHandshake) InterceptSecured(network.Direction, peer.ID, network.ConnMultiaddrs) bool {
	g.call()
	return true
}

func hostWithOptions(t *testing.T, options ...libp2p.Option) host.Host {
	t.Helper()
	key, _, _ := crypto.GenerateEd25519Key(rand.Reader)
	h, err := NewHost(HostConfig{Key: key, Options: options})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h
}

func TestRefusedTCPIsUsedIfItOpensDuringTheQUICDial(t *testing.T) {
	for _, opens := range []bool{true, false} {
		free := ma.StringCast("/ip4/127.0.0.1/tcp/" + testenv.FreePort())
		starting := hostWithOptions(t)
		if err := starting.Network().Listen(ma.StringCast("/ip4/127.0.0.1/udp/0/quic-v1")); err != nil {
			t.Fatal(err)
		}
		dialler := hostWithOptions(t, libp2p.ConnectionGater(onHandshake{call: sync.OnceFunc(func() {
			if opens {
				_ = starting.Network().Listen(free) // the transport shows a failure
			}
		})}))
		to := peer.AddrInfo{ID: starting.ID(), Addrs: append(starting.Network().ListenAddresses(), free)}
		if err := dialler.Connect(t.Context(), to); err != nil {
			t.Fatal(err)
		}
		if got := dialler.Network().ConnsToPeer(to.ID)[0].RemoteMultiaddr(); isDirectTCP(got) != opens {
			t.Errorf("the TCP port opens: %v, and the connection is to %s", opens, got)
		}
	}
}

// The first TCP connection stays silent, like a dial whose packets an outage has swallowed.
func TestWaitingTCPDialGetsASecondChanceWhenQUICSucceeds(t *testing.T) {
	silent, err := manet.Listen(ma.StringCast("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	returning := hostWithOptions(t)
	if err := returning.Network().Listen(ma.StringCast("/ip4/127.0.0.1/udp/0/quic-v1")); err != nil {
		t.Fatal(err)
	}
	dialler := hostWithOptions(t, libp2p.ConnectionGater(onHandshake{call: sync.OnceFunc(func() {
		if first, err := silent.Accept(); err == nil {
			t.Cleanup(func() { _ = first.Close() })
		}
		_ = silent.Close()
		_ = returning.Network().Listen(silent.Multiaddr()) // the transport shows a failure
	})}))
	to := peer.AddrInfo{ID: returning.ID(), Addrs: append(returning.Network().ListenAddresses(), silent.Multiaddr())}
	if err := dialler.Connect(t.Context(), to); err != nil {
		t.Fatal(err)
	}
	if got := dialler.Network().ConnsToPeer(to.ID)[0].RemoteMultiaddr(); !isDirectTCP(got) {
		t.Errorf("want TCP, got a connection to %s", got)
	}
}
