package p2p

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

func TestProxyGetsTheNameOfAWebSocketAddress(t *testing.T) {
	t.Parallel()
	listen := ma.StringCast("/ip4/127.0.0.1/tcp/0/ws")
	server, client := must(NewHost(HostConfig{Key: newKey(), Listen: []ma.Multiaddr{listen}})), must(NewHost(HostConfig{Key: newKey()}))
	defer server.Close()
	defer client.Close()
	if err := Listen(server, []Address{{listen, true}}, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	sites := http.NewServeMux()
	sites.Handle("localhost/", httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "127.0.0.1:" + server.Addrs()[0][1].Value()}))
	proxy := httptest.NewServer(sites)
	defer proxy.Close()
	at := ma.StringCast("/dns4/localhost/tcp/" + strings.TrimPrefix(proxy.URL, "http://127.0.0.1:") + "/ws")
	if err := client.Connect(t.Context(), peer.AddrInfo{ID: server.ID(), Addrs: []ma.Multiaddr{at}}); err != nil {
		t.Error(err)
	}
}
