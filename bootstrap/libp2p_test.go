package bootstrap

import (
	"crypto/x509"
	"fmt"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/quic-go/quic-go"
)

// These tests check what libp2p does without promising it. docs/dependencies.md lists the code that relies on it.

func hostWithOptions(t *testing.T, options ...libp2p.Option) host.Host {
	t.Helper()
	h, err := libp2p.New(append(options, libp2p.DisableMetrics(), libp2p.DisableRelay())...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h
}

// lateGater allows each dial, and refuses the peer after the handshake.
type lateGater struct{ connmgr.ConnectionGater }

func (lateGater) InterceptPeerDial(peer.ID) bool               { return true }
func (lateGater) InterceptAddrDial(peer.ID, ma.Multiaddr) bool { return true }
func (lateGater) InterceptSecured(network.Direction, peer.ID, network.ConnMultiaddrs) bool {
	return false
}

func TestRefusalOfTheOwnGaterIsRecognizedOnEachTransport(t *testing.T) {
	for _, listen := range []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/tcp/0/ws", "/ip4/127.0.0.1/udp/0/quic-v1"} {
		other := hostWithOptions(t, libp2p.ListenAddrStrings(listen))
		h := hostWithOptions(t, libp2p.NoListenAddrs, libp2p.ConnectionGater(lateGater{}))
		addrs := other.Network().ListenAddresses()
		err := h.Connect(t.Context(), peer.AddrInfo{ID: other.ID(), Addrs: addrs})
		if got := gatedAddrs(err); !slices.EqualFunc(got, addrs, ma.Multiaddr.Equal) {
			t.Errorf("want %v, got %v from the error %v", addrs, got, err)
		}
	}
}

func TestCertificateFromTheFutureIsBlamedOnTheClocks(t *testing.T) {
	key := newKey(t)
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	nextYear := time.Now().AddDate(1, 0, 0)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: nextYear, NotAfter: nextYear.Add(time.Hour)}
	identity, err := libp2ptls.NewIdentity(key, libp2ptls.WithCertTemplate(template))
	if err != nil {
		t.Fatal(err)
	}
	config, _ := identity.ConfigForPeer("")
	listener, err := quic.ListenAddr("127.0.0.1:0", config, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	addr := ma.StringCast(fmt.Sprintf("/ip4/127.0.0.1/udp/%d/quic-v1", listener.Addr().(*net.UDPAddr).Port))
	err = hostWithOptions(t, libp2p.NoListenAddrs).Connect(t.Context(), peer.AddrInfo{ID: id, Addrs: []ma.Multiaddr{addr}})
	if got := Reason(err); !strings.Contains(got, "the clocks of the two machines differ") {
		t.Errorf("got %q for the error %v", got, err)
	}
}

func TestDialOfAnHTTPServerSuggestsThatItIsTheAPI(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()

	entry := entries(t, server.Listener.Addr().String())[0]
	_, err := entry.FindPeers(t.Context(), newHost(t, newKey(t), "0"), nil)
	if got := Reason(err); !strings.Contains(got, "does not speak libp2p, so this may be the port of the API") {
		t.Errorf("got %q for the error %v", got, err)
	}
}

func TestDialIgnoresTheBackoffOfLibp2p(t *testing.T) {
	h, other := newHost(t, newKey(t), "0"), newHost(t, newKey(t), "0")
	to := peer.AddrInfo{ID: other.ID(), Addrs: other.Addrs()}
	h.Network().(*swarm.Swarm).Backoff().AddBackoff(to.ID, to.Addrs[0])
	if err := dial(t.Context(), h, to); err != nil {
		t.Error(err)
	}
}
