package app

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lp2pnode/lp2pnode/internal/httpguard"
)

func TestServerLimitsHeadersAndBodiesAndEndsWithItsContext(t *testing.T) {
	a, _ := withoutNode(t, nil)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	bodyErr := make(chan error, 1)
	cfg := HandlerConfig{Extend: func(mux *http.ServeMux) {
		mux.HandleFunc("POST /own", func(_ http.ResponseWriter, r *http.Request) {
			_, err := io.Copy(io.Discard, r.Body)
			bodyErr <- err
		})
	}}
	go func() { ended <- a.Serve(ctx, l, cfg) }()
	url := "http://" + l.Addr().String()
	for size, want := range map[int]int{1: http.StatusOK, 2 * httpguard.MaxHeaderBytes: http.StatusRequestHeaderFieldsTooLarge} {
		resp, err := http.Get(url + "/v1/state/value?key=" + strings.Repeat("a", size))
		check(t, err)
		check(t, resp.Body.Close())
		if resp.StatusCode != want {
			t.Errorf("a key of %d bytes: want status %d, got %s", size, want, resp.Status)
		}
	}
	resp, err := http.Post(url+"/own", "text/plain", strings.NewReader(strings.Repeat("a", httpguard.MaxBodyBytes+1)))
	check(t, err)
	check(t, resp.Body.Close())
	if err := <-bodyErr; !errors.As(err, new(*http.MaxBytesError)) {
		t.Errorf("want the body to be cut, got %v", err)
	}
	stop()
	check(t, <-ended)
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("want a closed listener, got %v", err)
	}
}

func TestReadersOfTheStateTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := withoutNode(t, nil)
		slots := make(chan struct{}, 1)
		h := a.handler(HandlerConfig{}, slots)
		for _, request := range []string{"GET /v1/state/range", "GET /v1/state/value?key=a"} {
			slots <- struct{}{}
			wantProblem(t, serve(h, request), http.StatusServiceUnavailable, "busy", "try again")
			<-slots
			if got := serve(h, request); got.Code != http.StatusOK || len(slots) != 0 {
				t.Errorf("%s: got status %d, and %d slots stay taken", request, got.Code, len(slots))
			}
		}
	})
}

func TestAllowedOriginReadsWithTheTokenAndNeverWrites(t *testing.T) {
	const origin, allowOrigin = "tauri://localhost", "Access-Control-Allow-Origin"
	a, _ := withoutNode(t, nil)
	h := a.Handler(HandlerConfig{Token: "secret", CORSOrigins: []string{"*", origin}, Extend: func(mux *http.ServeMux) {
		mux.HandleFunc("/own", func(http.ResponseWriter, *http.Request) {})
	}})
	for _, c := range []struct {
		request, secret string
		want            int
	}{
		{"OPTIONS /v1/state/range", "", http.StatusNoContent},
		{"GET /v1/state/range", "", http.StatusUnauthorized},
		{"GET /v1/state/range", "secret", http.StatusOK},
		{"GET /own", "secret", http.StatusOK},
		{"POST /own", "secret", http.StatusForbidden},
	} {
		headers := []string{"Lp2p-Token", c.secret, "Access-Control-Request-Method", "GET", "Origin"}
		got := serve(h, c.request, append(headers, origin)...)
		if got.Code != c.want || got.Header().Get(allowOrigin) != origin {
			t.Errorf("%s: want a readable %d, got %d, %v", c.request, c.want, got.Code, got.Header())
		}
		if caching := got.Header().Get("Cache-Control"); caching != "private" && caching != "no-store" {
			t.Errorf("%s: a shared cache may keep the response with Cache-Control: %s", c.request, caching)
		}
		if other := serve(h, c.request, append(headers, "https://other.example")...); other.Header().Get(allowOrigin) != "" {
			t.Errorf("%s: another origin gets %v", c.request, other.Header())
		}
	}
	wantProblem(t, serve(h, "GET /own", "Lp2p-Token", `"secret"`), http.StatusUnauthorized, "unauthorized", "in quotes")
}
