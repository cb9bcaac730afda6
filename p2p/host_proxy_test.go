package p2p

import (
	"crypto/x509"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	madns "github.com/multiformats/go-multiaddr-dns"
)

// forwardProxy connects each known HOST:PORT to a local address. It refuses the others, and gives no
// reason for port 1.
type forwardProxy map[string]string

func (p forwardProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	client, _, _ := http.NewResponseController(w).Hijack()
	defer client.Close()
	switch {
	case strings.HasSuffix(r.Host, ":1"):
		_, _ = io.WriteString(client, "HTTP/1.1 403\r\n\r\n")
	case p[r.Host] == "":
		_, _ = io.WriteString(client, "HTTP/1.1 403 Forbidden\r\n\r\n")
	default:
		server := must(net.Dial("tcp", p[r.Host]))
		defer server.Close()
		_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(server, client) }()
		_, _ = io.Copy(client, server)
	}
}

// The standard library reads the proxy's variables only once, so the test runs in a process of its own.
func TestForwardProxyResolvesTheNameOfAWebSocketAddress(t *testing.T) {
	const inOwnProcess = "LP2P_TEST_IN_OWN_PROCESS"
	if os.Getenv(inOwnProcess) == "" {
		t.Parallel()
		again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		again.Env = append(os.Environ(), inOwnProcess+"=1", "GODEBUG=x509usefallbackroots=1")
		if out, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	listen := ma.StringCast("/ip4/127.0.0.1/tcp/0/ws")
	server := must(NewHost(HostConfig{Key: newKey(), Listen: []ma.Multiaddr{listen}}))
	defer server.Close()
	if err := Listen(server, []Address{{listen, true}}, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	plain := "127.0.0.1:" + server.Addrs()[0][1].Value()
	// Its certificate is for example.com.
	secure := httptest.NewTLSServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: plain}))
	defer secure.Close()
	roots := x509.NewCertPool()
	roots.AddCert(secure.Certificate())
	x509.SetFallbackRoots(roots)
	proxy := httptest.NewServer(forwardProxy{"example.com:80": plain, "example.com:443": secure.Listener.Addr().String()})
	defer proxy.Close()
	t.Setenv("HTTP_PROXY", "http://user:secret@"+proxy.Listener.Addr().String())
	t.Setenv("HTTPS_PROXY", proxy.URL)
	t.Setenv("NO_PROXY", "other.test")

	noDNS := swarm.ResolverFromMaDNS{Resolver: must(madns.NewResolver(madns.WithDefaultResolver(&madns.MockResolver{})))}
	client := must(NewHost(HostConfig{Key: newKey(), Options: []libp2p.Option{libp2p.MultiaddrResolver(noDNS)}}))
	defer client.Close()
	dial := func(id peer.ID, addr string) error {
		client.Peerstore().ClearAddrs(id)
		return client.Connect(t.Context(), peer.AddrInfo{ID: id, Addrs: []ma.Multiaddr{ma.StringCast(addr)}})
	}
	for addr, want := range map[string]string{"/dns4/example.com/tcp/81/ws": "Forbidden", "/dns4/example.com/tcp/1/ws": "it refuses"} {
		want = "through the proxy " + proxy.Listener.Addr().String() + " of HTTP_PROXY: " + want
		if err := dial(server.ID(), addr); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want %s", addr, err, want)
		}
	}
	_ = client.Network().ResourceManager().ViewSystem(func(s network.ResourceScope) error {
		if n := s.Stat().NumConnsOutbound; n != 0 {
			t.Errorf("the failed dials still hold %d connections", n)
		}
		return nil
	})
	for _, addr := range []string{"/dns4/example.com/tcp/80/ws", "/dns4/example.com/tcp/443/wss", "/dns/example.com/tcp/443/tls/ws"} {
		mismatch, _ := errors.AsType[sec.ErrPeerIDMismatch](dial(must(peer.IDFromPrivateKey(newKey())), addr))
		if mismatch.Actual != server.ID() {
			t.Errorf("%s: a dial for another peer does not tell who is there", addr)
		}
		if err := dial(server.ID(), addr); err != nil {
			t.Fatalf("%s: %v", addr, err)
		}
		if got := client.Network().ConnsToPeer(server.ID())[0].RemoteMultiaddr(); got.String() != addr {
			t.Errorf("%s: the connection has the address %s", addr, got)
		}
		_ = client.Network().ClosePeer(server.ID())
	}
}
