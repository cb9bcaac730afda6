package app

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/httpguard"
)

// Limits of the requests that read the state, each of which keeps its response in memory until the client has it.
const (
	maxStateReads = 64
	maxQueueing   = 5 * time.Second
)

// Serve serves [App.Handler] on a listener until ctx ends, and then closes the listener and returns nil.
// The contexts of requests end with ctx. For HTTPS, pass a listener from [crypto/tls.NewListener].
// If the node demands a token, Serve fails at once unless the configuration has a Token or is Public.
//
// Serve answers /livez and /readyz from its first moment, without a token, unless your own routes take these
// paths. If no call of [App.Sync] has succeeded yet, Serve makes one, and all other requests wait for it.
//
// Unlike a server with Go's defaults, it has the limits of a node, which also hold for your own routes.
// The URL and the headers have at most 16 KiB and 5 seconds to arrive, and a body has 9 MiB. A request ends if its body
// is silent for 10 seconds, if the client takes nothing of the response for a minute, or if the two take two minutes
// longer than they need at 500 bytes a second. Connections take at most three eighths of the files that
// the process may open, and 64 requests read the state at a time.
func (a *App) Serve(ctx context.Context, l net.Listener, cfg HandlerConfig) error {
	if l == nil {
		return fmt.Errorf("serve the application %s: the listener is nil", a.cfg.Name)
	}
	if a.wouldDisclose(cfg) {
		_ = l.Close() // Clients would otherwise wait for a server that never answers.
		return fmt.Errorf("serve the application %s: %w", a.cfg.Name, errPrivateLedger)
	}
	handler := http.MaxBytesHandler(a.handler(cfg, make(chan struct{}, maxStateReads), a.answerProbe), httpguard.MaxBodyBytes)
	if !a.hasSynced.Load() {
		startup := httpguard.ServeStartup(ctx, l, httpguard.StartupConfig{
			Activity: "catching up with the chain", Quiet: httpguard.UsualStart, Logger: a.cfg.Logger,
		})
		defer startup.Close()
		err := a.Sync(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("serve the application on %s: %w", l.Addr(), err)
		}
		l = startup.HandOver(ctx, handler)
	}
	server := httpguard.NewServer(ctx, handler, a.cfg.Logger)
	if err := httpguard.Serve(ctx, server, httpguard.LimitConnections(server, l, a.cfg.Logger)); err != nil {
		return fmt.Errorf("serve the application on %s: %w", l.Addr(), err)
	}
	return nil
}

// answerProbe answers /livez and /readyz. Everybody may read the answers, so they do not quote the App's errors.
func (a *App) answerProbe(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/livez" {
		httpguard.WriteHealth(w)
		return
	}
	err := a.whyStopped()
	if err == nil {
		err = a.Read(func(View) error { return nil })
	}
	if err == nil {
		httpguard.WriteHealth(w)
		return
	}
	p := a.problemOf(err)
	httpguard.WriteHealth(w, httpguard.FailedCheck{Name: "state", Code: p.Code, Detail: p.Detail})
}

// inTurn lets each request to a handler hold one of the slots. Without slots, there is no limit.
func inTurn(slots chan struct{}, holders *httpguard.Holders, handler http.Handler) http.Handler {
	if slots == nil {
		return handler
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !holders.Take(r.Context(), time.Now().Add(maxQueueing), slots) {
			p := newProblem(http.StatusServiceUnavailable, "busy", "too many requests: the application answers %d of this kind at a time; try again", cap(slots))
			p.RetryAfter = 1
			writeProblem(w, p)
			return
		}
		defer holders.Release(r.Context(), slots)
		handler.ServeHTTP(w, r)
	})
}
