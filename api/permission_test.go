package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

// closedNode returns a node whose genesis has the mark of a founded ledger.
func closedNode(t *testing.T, dir string) *testNode {
	cfg := toyConfig()
	cfg.Params.Allocations, cfg.MembersOnly, cfg.DataDir = map[chain.Address]uint64{defaults.ClosedMark: 0}, true, dir
	return openNode(t, cfg)
}

// addReader returns a client with a new reading token.
func addReader(t *testing.T, operator *client.Client, name string) *client.Client {
	t.Helper()
	made, err := operator.AddToken(t.Context(), client.TokenRequest{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	c := client.New(operator.URL())
	c.Token = made.Token
	return c
}

// allRoutes returns the method and a path of each operation, and of the metrics and profiles.
func allRoutes(t *testing.T, url string) (routes [][2]string) {
	var document struct{ Paths map[string]map[string]any }
	_, body := call(t, http.MethodGet, url+"/openapi.json", "Authorization: Bearer "+adminToken)
	if err := json.Unmarshal(body, &document); err != nil || len(document.Paths) < 30 {
		t.Fatalf("got %d paths, %v", len(document.Paths), err)
	}
	for path, methods := range document.Paths {
		for method := range methods {
			routes = append(routes, [2]string{strings.ToUpper(method), regexp.MustCompile(`\{\w+\}`).ReplaceAllString(path, "0")})
		}
	}
	return append(routes, [2]string{"GET", metricsPath}, [2]string{"GET", debugPath})
}

func TestMemberAsksForATokenUnlessItIsToldToBeOpen(t *testing.T) {
	for _, row := range []struct {
		name        string
		membersOnly bool
		bootstrap   []string
		auth        Auth
		want        int
	}{
		{"an open node", false, nil, AuthAuto, http.StatusOK},
		{"an owner", true, nil, AuthAuto, http.StatusUnauthorized},
		{"a member that waits for its list", true, []string{"/ip4/127.0.0.1/tcp/1"}, AuthAuto, http.StatusUnauthorized},
		{"an owner with an open API", true, nil, AuthOpen, http.StatusOK},
	} {
		cfg := toyConfig()
		cfg.MembersOnly, cfg.Bootstrap = row.membersOnly, row.bootstrap
		server := httptest.NewServer(New(openNode(t, cfg).Node, Config{Auth: row.auth}))
		if resp, _ := call(t, http.MethodGet, server.URL+"/v1/records"); resp.StatusCode != row.want {
			t.Errorf("%s: want status %d without a token, got %d", row.name, row.want, resp.StatusCode)
		}
		server.Close()
	}
}

func TestFoundedLedgerAnswersEachRouteByTheToken(t *testing.T) {
	url, operator := serve(t, closedNode(t, ""))
	reading := "Authorization: Bearer " + addReader(t, operator, "anna").Token
	for _, route := range allRoutes(t, url) {
		method, path := route[0], route[1]
		if path == livePath || path == readyPath || path == signInPath {
			continue
		}
		t.Run(method+" "+path, func(t *testing.T) {
			resp, body := call(t, method, url+path)
			wantProblem(t, resp, body, http.StatusUnauthorized, "needs a token for reading")
			resp, body = call(t, method, url+path, reading+"A")
			wantProblem(t, resp, body, http.StatusUnauthorized, "wrong or revoked")
			if path == eventsPath {
				method = http.MethodHead
			}
			resp, body = call(t, method, url+path, reading)
			if strings.HasPrefix(path, adminPath) || path == debugPath || path == templatePath || method+" "+path == "POST /v1/blocks" {
				wantProblem(t, resp, body, http.StatusForbidden, "a reading token does not allow")
			} else if resp.StatusCode == http.StatusUnauthorized || resp.StatusCode == http.StatusForbidden {
				t.Errorf("a reader gets %s", body)
			}
		})
	}
	for path, want := range map[string]int{"/": 200, "/web/main.js": 200, "/docs": 200, "/web/../v1/status": 401, "/web/%2e%2e/metrics": 401, "/livez/": 401} {
		if resp, _ := call(t, http.MethodGet, url+path); resp.StatusCode != want {
			t.Errorf("%s without a token: want %d, got %s", path, want, resp.Status)
		}
	}
}

func TestAuthDecidesWhetherReadingNeedsAToken(t *testing.T) {
	closed, other := closedNode(t, ""), newNode(t)
	for _, row := range []struct {
		node *testNode
		cfg  Config
		want string
	}{
		{closed, Config{}, client.ReadingToken},
		{closed, Config{Auth: AuthOpen}, client.ReadingLocal},
		{other, Config{}, client.ReadingLocal},
		{other, Config{Hosts: []string{"ledger.example"}}, client.ReadingPublic},
		{other, Config{Auth: AuthToken, Token: adminToken}, client.ReadingToken},
		{other, Config{Auth: "tokn"}, client.ReadingToken},
	} {
		s, w := New(row.node.Node, row.cfg), httptest.NewRecorder()
		s.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/v1/status", nil))
		if (w.Code == http.StatusUnauthorized) != (row.want == client.ReadingToken) {
			t.Errorf("%+v: got %d without a token", row.cfg, w.Code)
		}
		if status, err := s.Client().Status(t.Context()); err != nil || status.Reading != row.want {
			t.Errorf("%+v: want %s in the process, got %+v, %v", row.cfg, row.want, status, err)
		}
		if _, err := s.Client().Bans(t.Context()); (err == nil) != (row.cfg.Token != "") {
			t.Errorf("%+v: administration in the process: %v", row.cfg, err)
		}
	}
}

func TestHealthChecksHaveDetailsOnlyForReaders(t *testing.T) {
	url, _ := serve(t, closedNode(t, ""))
	for _, path := range []string{livePath, readyPath} {
		full, details := call(t, http.MethodGet, url+path, "Authorization: Bearer "+adminToken)
		resp, body := call(t, http.MethodGet, url+path)
		var health client.Health
		if err := json.Unmarshal(body, &health); err != nil || resp.StatusCode != full.StatusCode ||
			len(health.Checks) != 1 || health.Checks[0] != (client.Check{Name: "node", OK: resp.StatusCode == http.StatusOK}) {
			t.Errorf("%s: got %s, %s", path, resp.Status, body)
		}
		if !regexp.MustCompile(`"name":"(ledger|peers)"`).Match(details) {
			t.Errorf("%s with a token: %s", path, details)
		}
	}
}

func TestReadyAsksForTheDetailsWithItsToken(t *testing.T) {
	url, _ := serve(t, closedNode(t, ""))
	for secret, details := range map[string]bool{adminToken: true, "": false, "wrong": false} {
		c := client.New(url)
		c.Token = secret
		if health, err := c.Ready(t.Context()); err != nil || len(health.Checks) > 1 != details {
			t.Errorf("with the token %q: want details %t, got %+v, %v", secret, details, health, err)
		}
	}
}

func TestRevocationEndsStreamsAndLastsBeyondARestart(t *testing.T) {
	dir := t.TempDir()
	n := closedNode(t, dir)
	url, operator := serve(t, n)
	anna, ben := addReader(t, operator, "anna"), addReader(t, operator, "ben")
	if _, err := anna.Submit(t.Context(), n.sign(1, chain.Transaction{Data: "of a clerk"})); err != nil {
		t.Fatal(err)
	}
	n.mine(t, testAddress)
	socket, _, err := websocket.Dial(t.Context(), url+eventsPath, &websocket.DialOptions{Subprotocols: []string{"lp2p", "lp2p." + anna.Token}})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.CloseNow()
	revoked := false
	for _, err = range anna.Events(t.Context(), n.Rules().Genesis().Cursor(), client.EventBlock) {
		if err == nil {
			revoked, err = operator.RevokeToken(t.Context(), "anna")
		}
	}
	if !revoked || client.CodeOf(err) != client.CodeTokenInvalid {
		t.Errorf("revoked %t, and the stream ends with %v", revoked, err)
	}
	for err = nil; err == nil; {
		_, _, err = socket.Read(t.Context())
	}
	if websocket.CloseStatus(err) != websocket.StatusGoingAway {
		t.Errorf("the WebSocket ends with %v", err)
	}
	saved, err := os.ReadFile(filepath.Join(dir, "tokens.json"))
	if err = errors.Join(err, n.Close()); err != nil || strings.Contains(string(saved), ben.Token) {
		t.Fatalf("saved %s, %v", saved, err)
	}
	url, _ = serve(t, closedNode(t, dir))
	for reader, want := range map[*client.Client]int{anna: http.StatusUnauthorized, ben: http.StatusOK} {
		if resp, body := call(t, http.MethodGet, url+"/v1/genesis", token.Header+": "+reader.Token); resp.StatusCode != want {
			t.Errorf("after a restart: want %d, got %s", want, body)
		}
	}
}

func TestLocalTokenGoesOnlyToTheNodeOfItsDirectory(t *testing.T) {
	dir, otherDir := t.TempDir(), t.TempDir()
	n := closedNode(t, dir)
	own, other := New(n.Node, Config{}), New(closedNode(t, "").Node, Config{})
	for _, row := range []struct {
		name, hint string
		server     *Server
		holds      bool // node.json has the server's address
		proxied    bool
		want       bool
	}{
		{"its node", dir, own, true, false, true},
		{"its node, which names the directory", otherDir, own, true, false, true},
		{"a proxy, through which the node names no directory", "", own, true, true, false},
		{"a server that passes the challenge on", dir, own, false, false, false},
		{"another node at the address of a dead one", dir, other, true, false, false},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if token.Of(r) != "" && !row.want {
				t.Errorf("%s gets the token", row.name)
			}
			if row.proxied {
				r.Header.Set("Connection", "close")
			}
			row.server.ServeHTTP(w, r)
		}))
		holder := map[bool]string{true: server.URL, false: "http://127.0.0.1:1"}[row.holds]
		if err := os.WriteFile(filepath.Join(dir, "node.json"), fmt.Appendf(nil, `{"api":%q}`, holder), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := client.New(server.URL).UseLocalToken(row.hint).Status(t.Context())
		if (err == nil) != row.want || err != nil && client.CodeOf(err) != client.CodeTokenNeeded {
			t.Errorf("%s: %v", row.name, err)
		}
		server.Close()
	}
}

func TestClientSendsNoTokenWithReadsUnlessTheNodeDemandsIt(t *testing.T) {
	s := New(newNode(t).Node, Config{Token: adminToken})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token.Of(r) != "" {
			t.Errorf("%s has the token", r.URL)
		}
		s.ServeHTTP(w, r)
	}))
	defer server.Close()
	c := client.New(server.URL)
	c.Token = adminToken
	if _, err := c.Status(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestTokenTravelsBesideThePasswordOfAProxy(t *testing.T) {
	s := New(closedNode(t, "").Node, Config{Token: adminToken})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); password != "sesame" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		s.ServeHTTP(w, r)
	}))
	defer server.Close()
	operator := client.New(strings.Replace(server.URL, "//", "//ann:sesame@", 1))
	operator.Token = adminToken
	if _, err := addReader(t, operator, "ann").Status(t.Context()); err != nil {
		t.Error(err)
	}
}
