package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

// TestLocalhostDoesNotTakeTheTokenToAnotherServer has a node on one address of loopback, and another
// server with the same port on the other one, to which the name localhost leads. That server gives
// all answers of the node, as if it passed the requests on.
func TestLocalhostDoesNotTakeTheTokenToAnotherServer(t *testing.T) {
	secret, dir := strings.Repeat("5e", 32), t.TempDir()
	var atNode, atOther atomic.Int32 // requests with the token
	own, other := serveWithToken(t, dir, secret, &atNode), serveWithToken(t, dir, secret, &atOther)
	transport := &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr == "localhost:9471" {
			return new(net.Dialer).DialContext(ctx, network, other)
		}
		return new(net.Dialer).DialContext(ctx, network, own)
	}}
	defer transport.CloseIdleConnections()
	defer func(before func() http.RoundTripper) { apiTransport = before }(apiTransport)
	apiTransport = func() http.RoundTripper { return transport }

	command := func(dataDir string, args ...string) string {
		_, out, err := execute(t, []string{"LP2P_API=localhost:9471", "LP2P_DATA_DIR=" + dataDir}, args...)
		return out + err
	}
	for _, address := range []string{"http://127.0.0.1:9471", "http://[::1]:9471"} {
		for name, content := range map[string]string{"api.token": secret + "\n", "node.json": fmt.Sprintf(`{"pid":1,"api":%q}`, address)} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for name, ask := range map[string]func() string{
			"the command with the directory":    func() string { return command(dir, "ban", "list") },
			"the command without the directory": func() string { return command(t.TempDir(), "ban", "list") },
			"a Go program": func() string {
				c := client.New("localhost:9471").UseLocalToken("")
				c.HTTP.Transport = transport
				return fmt.Sprint(c.Bans(t.Context()))
			},
		} {
			out := ask()
			if good, bad := atNode.Swap(0), atOther.Swap(0); good == 0 || bad > 0 {
				t.Errorf("%s, node at %s: the node got the token %d times, and the other server %d times: %s", name, address, good, bad, out)
			}
		}
	}
}

func TestClientThatFindsATokenKeepsItsRecoveries(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "api.token"), strings.Repeat("5e", 32))
	write(t, filepath.Join(dir, "node.json"), `{"pid":1,"api":"http://127.0.0.1:1"}`)
	for _, named := range [][]chain.Hash{nil, {}, {{1}}} { // nil accepts any, and the empty list none
		api := client.New("localhost:1")
		if named != nil {
			api.TrustRecoveries(named...)
		}
		api.SetLocalToken(dir)
		if got := api.TrustedRecoveries(); api.URL() != "http://127.0.0.1:1" || !reflect.DeepEqual(got, named) {
			t.Errorf("want the recoveries %#v, got %#v at %s", named, got, api.URL())
		}
	}
}

// serveWithToken answers like the node of dir, and counts the requests that have its token. It
// returns its address.
func serveWithToken(t *testing.T, dir, secret string, count *atomic.Int32) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		allowed := token.Of(r) == secret
		if allowed {
			count.Add(1)
		}
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Path == "/livez":
			w.Header().Set(token.DirHeader, url.PathEscape(dir))
			w.Header().Set(token.ProofHeader, token.Proof(secret, r.Header.Get(token.ChallengeHeader)))
		case r.URL.Path == "/v1/status":
			fmt.Fprintf(w, `{"genesis":%q,"tip":%[1]q,"work":"1","data_dir":%q}`, chain.Hash{}, dir)
		case allowed:
			fmt.Fprint(w, "[]")
		default:
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(w, `{"status":401,"code":%q}`, client.CodeTokenNeeded)
		}
	}))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}
