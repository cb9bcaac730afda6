package api

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	appOrigin   = "https://app.example"
	fromApp     = "Origin: " + appOrigin
	asksToPost  = "Access-Control-Request-Method: POST"
	allowOrigin = "Access-Control-Allow-Origin"
)

// serveApp is like serve for a node that allows appOrigin. The entries that are no origins must allow nothing.
func serveApp(t *testing.T, n *testNode) (string, *client.Client) {
	server := httptest.NewServer(New(n.Node, Config{Token: adminToken, CORSOrigins: []string{"*", "null", "", "HTTPS://App.example:443/"}}))
	t.Cleanup(server.Close)
	c := client.New(server.URL)
	c.Token = adminToken
	return server.URL, c
}

func TestAllowedOriginHasTheRightsOfAReadingTokenWithAnyToken(t *testing.T) {
	url, operator := serveApp(t, closedNode(t, ""))
	reading := "Authorization: Bearer " + addReader(t, operator, "anna").Token
	for _, route := range allRoutes(t, url) {
		method, path := route[0], route[1]
		if path == eventsPath {
			method = http.MethodHead
		}
		for _, given := range []struct{ program, page string }{
			{"Accept: */*", "Accept: */*"}, {reading, reading}, {reading, "Authorization: Bearer " + adminToken},
		} {
			const atOnce = client.ConfirmHeader + ": no"
			want, _ := call(t, method, url+path, given.program, atOnce)
			if isOperatorRoute(method, path) {
				want.StatusCode = http.StatusForbidden // no token would help
			}
			got, body := call(t, method, url+path, given.page, atOnce, fromApp, "Sec-Fetch-Site: cross-site")
			if got.StatusCode != want.StatusCode || got.Header.Get(allowOrigin) != appOrigin {
				t.Errorf("%s %s with %.30s: want a readable %d, got %d, %v, %.200s", method, path, given.page, want.StatusCode, got.StatusCode, got.Header, body)
			}
		}
	}
}

func TestAllowedOriginLacksTheRightsOfALocalProgram(t *testing.T) {
	n := newNode(t)
	server := httptest.NewServer(New(n.Node, Config{CORSOrigins: []string{appOrigin}, Extend: func(mux *http.ServeMux) {
		mux.HandleFunc("POST /v1/action", func(http.ResponseWriter, *http.Request) {})
	}}))
	defer server.Close()
	if resp, body := postJSON(t, server.URL+"/v1/action", nil); resp.StatusCode != http.StatusOK {
		t.Errorf("a local program: %s", body)
	}
	resp, body := postJSON(t, server.URL+"/v1/action", nil, fromApp)
	wantProblem(t, resp, body, http.StatusForbidden, "at most the rights of a reading token")
	tx := n.sign(1, chain.Transaction{Data: "tea"})
	if resp, body := postJSON(t, server.URL+submitPath, tx.Raw(), fromApp); resp.StatusCode != http.StatusAccepted {
		t.Errorf("an open node needs no token for a signed transaction, got %s", body)
	}
}

func TestPreflightNeedsNoTokenButAKnownHost(t *testing.T) {
	url, _ := serveApp(t, closedNode(t, ""))
	resp, body := call(t, http.MethodOptions, url+submitPath, fromApp, asksToPost)
	if h := resp.Header; resp.StatusCode != http.StatusNoContent || h.Get(allowOrigin) != appOrigin ||
		!strings.Contains(h.Get("Access-Control-Allow-Headers"), "Authorization") || h.Get("Access-Control-Allow-Credentials") != "" {
		t.Errorf("got %s, %v, %s", resp.Status, h, body)
	}
	resp, body = call(t, http.MethodOptions, url+submitPath, fromApp, asksToPost, "Host: rebound.example")
	wantProblem(t, resp, body, http.StatusForbidden, "unknown host")
	resp, body = call(t, http.MethodGet, url+"/v1/status", fromApp, "Host: rebound.example", "Authorization: Bearer "+adminToken)
	wantProblem(t, resp, body, http.StatusForbidden, "unknown host")
}

func TestOtherOriginsGetNothing(t *testing.T) {
	n := newNode(t)
	withList, _ := serveApp(t, n)
	byDefault, _ := serve(t, n)
	tx := n.sign(1, chain.Transaction{Data: "tea"})
	for url, origins := range map[string][]string{
		withList:  {"null", "*", "http://app.example", "https://app.example:8443", "https://app.example.evil.example", "https://a.app.example"},
		byDefault: {appOrigin},
	} {
		for _, origin := range origins {
			from := "Origin: " + origin
			preflight, body := call(t, http.MethodOptions, url+submitPath, from, asksToPost)
			wantProblem(t, preflight, body, http.StatusForbidden, "--cors-origins")
			write, body := postJSON(t, url+submitPath, tx.Raw(), from)
			wantProblem(t, write, body, http.StatusForbidden, "--cors-origins")
			socket, body := call(t, http.MethodGet, url+eventsPath, append(slices.Clone(upgrade), from)...)
			wantProblem(t, socket, body, http.StatusForbidden, "")
			read, _ := call(t, http.MethodGet, url+"/v1/status", from)
			for _, resp := range []*http.Response{preflight, write, socket, read} {
				if got := resp.Header.Get(allowOrigin); got != "" {
					t.Errorf("%s: %s %s allows %s", origin, resp.Request.Method, resp.Request.URL.Path, got)
				}
			}
		}
	}
}

func TestCachesKeepTheAnswersOfOriginsApart(t *testing.T) {
	s := New(newNode(t).Node, Config{CORSOrigins: []string{appOrigin}})
	for path, want := range map[string]string{
		"/v1/blocks/0": "Origin", "/v1/status": "Origin, Accept-Encoding", "/docs": "Origin, Accept-Encoding",
	} {
		for _, origin := range []string{appOrigin, "https://other.example", ""} {
			r := httptest.NewRequestWithContext(context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}),
				http.MethodGet, "http://192.0.2.1"+path, nil) // only other machines get compressed answers
			r.Header.Set("Origin", origin)
			r.Header.Set("Accept-Encoding", "gzip")
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			if got := strings.Join(w.Header().Values("Vary"), ", "); got != want {
				t.Errorf("%s for %q: want Vary: %s, got %q", path, origin, want, got)
			}
		}
	}
}
