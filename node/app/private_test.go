package app

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestStateOfAnEmbeddedMemberNeedsATokenUnlessItIsPublic(t *testing.T) {
	cfg := nodetest.Config()
	cfg.Params.Validators = chain.Validators{address("validator"): 1}
	cfg.FS, cfg.DataDir, cfg.Reach, cfg.MembersOnly = vfs.NewMem(), "/data", false, true
	a := startWorld(t, cfg).start(vfs.NewMem(), count)
	own := func(mux *http.ServeMux) { mux.HandleFunc("/own", func(http.ResponseWriter, *http.Request) {}) }

	for _, request := range []string{"GET /v1/state/range", "GET /v1/state/value?key=a", "GET /v1/outcomes/" + chain.Hash{1}.String(), "GET /own"} {
		wantProblem(t, serve(a.Handler(HandlerConfig{Extend: own}), request), http.StatusForbidden, "private_ledger", "HandlerConfig.Token")
		withToken := a.Handler(HandlerConfig{Extend: own, Token: "secret", Public: true})
		wantProblem(t, serve(withToken, request), http.StatusUnauthorized, "unauthorized", "token")
		for _, cfg := range []HandlerConfig{{Extend: own, Token: "secret"}, {Extend: own, Public: true}} {
			if got := serve(a.Handler(cfg), request, "Authorization", "Bearer secret"); got.Code != http.StatusOK {
				t.Errorf("%s with %+v: got %d %s", request, cfg, got.Code, got.Body)
			}
		}
	}
	if !a.log.has("requests are refused") {
		t.Error("the log does not mention the refusals")
	}

	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	wantError(t, a.Serve(t.Context(), l, HandlerConfig{}), "HandlerConfig.Token", "HandlerConfig.Public")
	if err := l.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("want a closed listener, got %v", err)
	}
}

func TestServerRefusesOnceItsNodeDemandsAToken(t *testing.T) {
	w := newWorld(t)
	var current atomic.Pointer[api.Server]
	current.Store(api.New(w.node.Node, api.Config{}))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { current.Load().ServeHTTP(w, r) }))
	defer server.Close()
	a, _ := withoutNode(t, nil)
	a.node = client.New(server.URL)
	a.node.Token = "secret"
	h := a.handler(HandlerConfig{}, nil, a.answerProbe)
	want := func(statuses map[string]int) {
		t.Helper()
		_, err := a.node.Genesis(t.Context())
		check(t, err)
		for path, status := range statuses {
			if got := serve(h, "GET "+path); got.Code != status {
				t.Errorf("%s: want status %d, got %d %s", path, status, got.Code, got.Body)
			}
		}
	}
	want(map[string]int{"/v1/state/range": 200, "/readyz": 200, "/livez": 200})
	current.Store(api.New(w.node.Node, api.Config{Token: "secret", Auth: api.AuthToken}))
	want(map[string]int{"/v1/state/range": 403, "/readyz": 503, "/livez": 200})
}
