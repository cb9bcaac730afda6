package api

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// listen serves a node until the test ends, and returns the address.
func listen(t *testing.T, cfg Config) string {
	t.Helper()
	s := New(newNode(t).Node, cfg)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	ctx := t.Context()
	go func() { done <- s.Serve(ctx, l) }()
	t.Cleanup(func() {
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

// TestProfilesNeedTheToken covers requests from this machine too, since a proxy may send them
// for others.
func TestProfilesNeedTheToken(t *testing.T) {
	for debug, want := range map[bool]int{false: http.StatusNotFound, true: http.StatusOK} {
		addr := listen(t, Config{Debug: debug, Token: adminToken})
		for _, path := range []string{"/debug/pprof/", "/debug/pprof/goroutine?debug=1", "/debug/pprof/cmdline"} {
			resp, body := call(t, http.MethodGet, "http://"+addr+path, "Host: localhost")
			wantProblem(t, resp, body, http.StatusUnauthorized, "commands take from LP2P_TOKEN")
			resp, body = call(t, http.MethodGet, "http://"+addr+path, "Authorization: Bearer "+adminToken)
			if resp.StatusCode != want {
				t.Errorf("debug %t, %s: want %d, got %s %.80q", debug, path, want, resp.Status, body)
			}
		}
	}
}

// FuzzHost checks that a connection to loopback accepts only localhost and loopback addresses
// as the host.
func FuzzHost(f *testing.F) {
	for _, seed := range []string{
		"localhost:9471", "127.0.0.1", "[::1]:80", "evil.example", "127.1", "0x7f.1", "localhost@evil.example",
		"localhost/evil", "[::ffff:127.0.0.1]", "",
	} {
		f.Add(seed)
	}
	a := newAccess(Config{})
	f.Fuzz(func(t *testing.T, host string) {
		if host == "" || !a.hosts.Allow(host, true) { // Only a browser can be rebound, and it always sends a host.
			return
		}
		u, err := url.Parse("http://" + host + "/")
		if err != nil || u.Hostname() == "" {
			t.Fatalf("host %q is accepted but invalid: %v", host, err)
		}
		h := strings.ToLower(u.Hostname())
		if !strings.HasPrefix(h, "localhost") && !strings.HasPrefix(h, "127.") && !strings.Contains(h, ":") {
			t.Errorf("host %q is accepted", host)
		}
	})
}

// TestForeignHostsAndOriginsAreRefused covers web pages that send requests to a visitor's
// loopback. Such a page can also point its own name to loopback, so that the browser treats
// the node as the page's origin.
func TestForeignHostsAndOriginsAreRefused(t *testing.T) {
	s := New(newNode(t).Node, Config{Hosts: []string{"Ledger.example"}})
	self, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	const here, there = "127.0.0.1", "192.168.1.5"
	const all, reads, none = "GET HEAD POST", "GET HEAD", ""
	for _, row := range []struct {
		name    string
		bound   string // address that the connection came in by
		host    string
		origin  string
		site    string // Sec-Fetch-Site
		allowed string // methods
	}{
		{"loopback address", here, "127.0.0.1:9471", "", "", all},
		{"another loopback address", here, "127.8.0.1", "", "", all},
		{"loopback in IPv6", here, "[::1]:9471", "", "", all},
		{"localhost", here, "LocalHost:1", "", "", all},
		{"localhost with a final dot", here, "localhost.:9471", "", "", all},
		{"a configured name", here, "ledger.example", "", "", all},
		{"a rebound name", here, "evil.example:9471", "", "", none},
		{"a name that looks like loopback", here, "127.0.0.1.evil.example", "", "", none},
		{"a name below localhost", here, "localhost.evil.example", "", "", none},
		{"another address on loopback", here, "192.168.1.5:9471", "", "", none},
		{"a user before the host", here, "evil.example@127.0.0.1", "", "", none},
		{"junk", here, "[::1", "", "", none},
		{"own address on the LAN", there, "192.168.1.5:9471", "", "", all},
		{"an address translated by a router", there, "203.0.113.7:80", "", "", all},
		{"own name on the LAN", there, self + ":9471", "", "", all},
		{"a rebound name on the LAN", there, "evil.example:9471", "", "", none},
		{"own page", here, "127.0.0.1:9471", "http://127.0.0.1:9471", "same-origin", all},
		{"own page through a proxy", here, "ledger.example", "https://ledger.example", "", all},
		{"a foreign page", here, "127.0.0.1:9471", "https://evil.example", "", reads},
		{"a page of another port", here, "127.0.0.1:9471", "http://127.0.0.1:3000", "", reads},
		{"a page of localhost", here, "127.0.0.1:9471", "http://localhost:9471", "", reads},
		{"a page without origin", here, "127.0.0.1:9471", "null", "", reads},
		{"a file", here, "127.0.0.1:9471", "file://", "", reads},
		{"a form of a foreign page", here, "127.0.0.1:9471", "", "cross-site", reads},
		{"a form of a page of the same site", here, "127.0.0.1:9471", "", "same-site", reads},
		{"a typed address", here, "127.0.0.1:9471", "", "none", all},
	} {
		for method := range strings.FieldsSeq(all) {
			t.Run(row.name+" "+method, func(t *testing.T) {
				w := fromPage(t, s, row.bound, method, row.host, map[string]string{"Origin": row.origin, "Sec-Fetch-Site": row.site})
				if allowed := strings.Contains(row.allowed, method); allowed != (w.Code != http.StatusForbidden) {
					t.Errorf("want allowed %t, got %d", allowed, w.Code)
				}
				if w.Code == http.StatusForbidden {
					wantProblem(t, w.Result(), w.Body.Bytes(), http.StatusForbidden, "")
				}
				// Without these, a browser lets foreign pages read the response.
				if h := w.Header(); h.Get("Access-Control-Allow-Origin") != "" || h.Get("Cross-Origin-Resource-Policy") != "same-origin" || h.Get("X-Content-Type-Options") != "nosniff" {
					t.Errorf("foreign pages can read the response: %v", h)
				}
			})
		}
	}
}

// fromPage sends a request as a browser does, with a connection to the bound address. It
// leaves out empty header lines.
func fromPage(t *testing.T, s *Server, bound, method, host string, header map[string]string) *httptest.ResponseRecorder {
	t.Helper()
	addr := &net.TCPAddr{IP: net.ParseIP(bound), Port: 9471}
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, addr)
	r := httptest.NewRequestWithContext(ctx, method, "/v1/status", nil)
	r.Host = host
	for name, value := range header {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w
}

// TestForeignPagesCannotWrite checks that writes must be JSON. Forms send no preflight
// request, but they cannot send JSON.
func TestForeignPagesCannotWrite(t *testing.T) {
	n := newNode(t)
	url, c := serve(t, n)
	tx := n.sign(1, chain.Transaction{Data: "a record"})
	const json = "Content-Type: application/json"
	for _, row := range []struct {
		status int
		lines  []string
	}{
		{403, []string{json, "Origin: https://evil.example"}},
		{403, []string{json, "Origin: null"}},
		{403, []string{json, "Host: evil.example"}},
		{403, []string{json, "Sec-Fetch-Site: cross-site"}},
		{403, []string{"Content-Type: text/plain", "Sec-Fetch-Site: cross-site"}},
		{415, nil},
		{415, []string{"Content-Type: text/plain"}},
		{415, []string{"Content-Type: text/plain; application/json"}},
		{415, []string{"Content-Type: application/x-www-form-urlencoded"}},
		{415, []string{"Content-Type: multipart/form-data; boundary=x"}},
	} {
		t.Run(strings.Join(row.lines, ", "), func(t *testing.T) {
			for _, path := range []string{"/v1/transactions", "/v1/receipts/verify"} {
				resp, body := send(t, "POST", url+path, tx.Raw(), row.lines...)
				wantProblem(t, resp, body, row.status, "")
			}
			if strings.Contains(fmt.Sprint(row.lines), "Origin") { // browsers let any page open a WebSocket
				resp, body := call(t, "GET", url+"/v1/events", append(slices.Clone(upgrade), row.lines...)...)
				wantProblem(t, resp, body, row.status, "")
			}
		})
	}
	if n.ledger.Pool().Len() != 0 {
		t.Error("a foreign page wrote a transaction")
	}
	if id, err := c.Submit(t.Context(), tx); err != nil || id != tx.ID() {
		t.Errorf("the client: %v", err)
	}
	if id, err := c.Submit(t.Context(), tx); err != nil || id != tx.ID() {
		t.Errorf("the client, again: %v", err)
	}
}

// TestRemoteWritesNeedTheToken also checks that /v1/admin needs the token from every address.
func TestRemoteWritesNeedTheToken(t *testing.T) {
	cfg := toyConfig()
	cfg.FS = vfs.Default
	cfg.DataDir = t.TempDir()
	n := openNode(t, cfg)
	token := strings.Repeat("0123456789abcdef", 4)
	const here, there = "127.0.0.1", "192.168.1.5"
	for _, row := range []struct {
		name         string
		token        string // of the node
		bound, host  string
		method, path string
		header       string // Authorization
		want         int
	}{
		{"reading", token, there, there, "GET", "/v1/status", "", 200},
		{"writing here", token, here, "localhost:9471", "POST", "/v1/receipts/verify", "", 422},
		{"writing here by address", token, here, "[::1]:9471", "POST", "/v1/receipts/verify", "", 422},
		{"writing here to a node without token", "", here, here, "POST", "/v1/receipts/verify", "", 422},
		{"writing there", token, there, there, "POST", "/v1/receipts/verify", "", 401},
		{"writing there to localhost", token, there, "localhost", "POST", "/v1/receipts/verify", "", 401},
		{"writing through a proxy", token, here, "ledger.example", "POST", "/v1/receipts/verify", "", 401},
		{"writing there with the token", token, there, there, "POST", "/v1/receipts/verify", "Bearer " + token, 422},
		{"writing through a proxy with it", token, here, "ledger.example", "POST", "/v1/receipts/verify", "Bearer " + token, 422},
		{"a pasted token", token, there, there, "POST", "/v1/receipts/verify", "bearer  " + token[:32] + " " + token[32:], 422},
		{"another token", token, there, there, "POST", "/v1/receipts/verify", "Bearer " + strings.Repeat("0", 64), 401},
		{"half a token", token, there, there, "POST", "/v1/receipts/verify", "Bearer " + token[:32], 401},
		{"an empty token", token, there, there, "POST", "/v1/receipts/verify", "Bearer ", 401},
		{"another scheme", token, there, there, "POST", "/v1/receipts/verify", "Basic " + token, 401},
		{"an empty token for a node without one", "", there, there, "POST", "/v1/receipts/verify", "Bearer ", 401},
		{"a signed transaction from there", token, there, there, "POST", "/v1/transactions", "", 422},
		{"signed transactions from there", token, there, there, "POST", "/v1/transactions/batch", "", 415},
		{"a signed transaction through a proxy", "", here, "ledger.example", "POST", "/v1/transactions", "", 422},
		{"deleting there", token, there, there, "DELETE", "/v1/anything", "", 401},
		{"admin here", token, here, "localhost", "GET", "/v1/admin/bans", "", 401},
		{"admin here, with an escaped path", token, here, "localhost", "GET", "/v1/%61dmin%2Fbans", "", 401},
		{"admin of a node without token", "", here, "localhost", "POST", "/v1/admin/backup", "Bearer ", 401},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := New(n.Node, Config{Hosts: []string{"ledger.example"}, Token: row.token})
			addr := &net.TCPAddr{IP: net.ParseIP(row.bound), Port: 9471}
			ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, addr)
			r := httptest.NewRequestWithContext(ctx, row.method, row.path, strings.NewReader("{}"))
			r.Host = row.host
			r.Header.Set("Content-Type", "application/json")
			if row.header != "" {
				r.Header.Set("Authorization", row.header)
			}
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			if w.Code != row.want {
				t.Fatalf("want %d, got %d: %s", row.want, w.Code, w.Body)
			}
			if row.want != http.StatusUnauthorized {
				return
			}
			words := "api.token of the node's data directory"
			if row.token == "" {
				words = "has to set api.Config.Token"
			}
			wantProblem(t, w.Result(), w.Body.Bytes(), row.want, words)
			if challenge := w.Header().Get("WWW-Authenticate"); challenge != `Bearer realm="lp2pnode"` {
				t.Errorf("got WWW-Authenticate: %s", challenge)
			}
			if strings.Contains(w.Body.String(), token) {
				t.Error("the response contains the token")
			}
		})
	}
}

// TestProxyOnThisMachineNeedsTheToken checks that the node recognises a proxy by the headers
// that it adds.
func TestProxyOnThisMachineNeedsTheToken(t *testing.T) {
	addr := listen(t, Config{Debug: true, Token: strings.Repeat("0", 64)})
	for _, header := range []string{
		"Forwarded: for=192.0.2.1", "X-Forwarded-For: 192.0.2.1", "x-forwarded-host: ledger.example",
		"X-Forwarded-Proto: https", "X-Real-IP: 192.0.2.1", "Via: 1.1 proxy",
	} {
		resp, body := call(t, http.MethodPost, "http://"+addr+"/v1/receipts/verify", header)
		wantProblem(t, resp, body, http.StatusUnauthorized, "commands take from LP2P_TOKEN")
		resp, body = call(t, http.MethodGet, "http://"+addr+"/debug/pprof/cmdline", header)
		wantProblem(t, resp, body, http.StatusUnauthorized, "commands take from LP2P_TOKEN")
		if resp, body := call(t, http.MethodGet, "http://"+addr+"/v1/status", header); resp.StatusCode != http.StatusOK {
			t.Errorf("%s: reading got %s %s", header, resp.Status, body)
		}
	}
}

// TestRefusedBodyIsNotReadAsTheNextRequest covers clients behind a shared proxy. Without this
// check, one client could send requests in the name of others.
func TestRefusedBodyIsNotReadAsTheNextRequest(t *testing.T) {
	url, _ := serve(t, newNode(t))
	host := strings.TrimPrefix(url, "http://")
	inner := "GET /v1/status HTTP/1.1\r\nHost: localhost\r\n\r\n"
	conn, err := net.Dial("tcp", host)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	body := strings.Repeat(inner, (2<<20)/len(inner))
	go func() {
		_, _ = fmt.Fprintf(conn, "POST /v1/transactions HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		_ = conn.(*net.TCPConn).CloseWrite() // or the node waits for the next request
	}()
	responses := bufio.NewReader(conn)
	resp, err := http.ReadResponse(responses, nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	wantProblem(t, resp, text, http.StatusRequestEntityTooLarge, "")
	if next, err := http.ReadResponse(responses, nil); err == nil {
		t.Errorf("the node answered a part of the body: %s", next.Status)
	}
}

func TestEphemeralNodeDoesNotSendUsersToATokenFile(t *testing.T) {
	a := newAccess(Config{Token: adminToken})
	a.isEphemeral = true
	p := a.check(httptest.NewRequest(http.MethodPost, "http://localhost/v1/admin/miner/pause", nil), stranger)
	if p == nil || !strings.Contains(p.Detail, "LP2P_TOKEN; this node is ephemeral") || strings.Contains(p.Detail, "is in the file") {
		t.Errorf("want only the advice for an ephemeral node, got %+v", p)
	}
}
