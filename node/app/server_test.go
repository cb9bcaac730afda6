package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lp2pnode/lp2pnode/internal/httpguard"
)

func TestServerLimitsHeadersAndBodiesAndEndsWithItsContext(t *testing.T) {
	a, _ := withoutNode(t, nil)
	a.hasSynced.Store(true)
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
		h := a.handler(HandlerConfig{}, slots, nil)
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

// probe returns the status and the body of an answer, or the error.
func probe(url string) string {
	resp, err := http.Get(url)
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d %s", resp.StatusCode, body)
}

func TestServerAnswersProbesAndHoldsOtherRequestsUntilItHasCaughtUp(t *testing.T) {
	w := newWorld(t)
	w.final("first")
	apply := func(s State, _ Transaction) (string, error) {
		s.Set("key", "applied")
		return "", nil
	}
	a, err := Open(t.Context(), w.client, Config{Name: "test", Apply: apply, Logger: slog.New(slog.DiscardHandler)})
	check(t, err)
	defer a.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- a.Serve(ctx, l, HandlerConfig{}) }()
	url := "http://" + l.Addr().String()
	want := func(got string, parts ...string) {
		t.Helper()
		wantError(t, errors.New(strings.TrimSpace(got)), parts...)
	}
	early := make(chan string, 1)
	go func() { early <- probe(url + "/v1/state/value?key=key") }()
	want(probe(url+"/livez"), "200 ")
	want(probe(url+"/readyz"), "503 ", httpguard.CodeStarting, "catching up")

	go func() { _ = a.Run(ctx) }() // Close waits for it.
	want(<-early, "200 ", "applied")
	want(probe(url+"/readyz"), "200 ")
	check(t, a.Close())
	want(probe(url+"/readyz"), "503 ", `"stopped"`)
	want(probe(url+"/livez"), "200 ")
	stop()
	check(t, <-ended)
}

func TestProbesNeedNoTokenAndLeaveOwnRoutesAlone(t *testing.T) {
	a, _ := withoutNode(t, nil)
	own := func(mux *http.ServeMux) {
		mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	}
	h := a.handler(HandlerConfig{Token: "secret", Extend: own}, nil, a.answerProbe)
	if got := serve(h, "GET /livez").Code; got != http.StatusOK {
		t.Errorf("/livez without the token: got %d", got)
	}
	if got := serve(h, "GET /readyz", "Lp2p-Token", "secret").Code; got != http.StatusTeapot {
		t.Errorf("the application's own /readyz: got %d", got)
	}
}
