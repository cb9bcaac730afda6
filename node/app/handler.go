package app

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

// HandlerConfig configures [App.Serve] and [App.Handler]. With the zero value, everybody who reaches the
// server can read the whole state. If the node demands a token for reading, or its address has a password,
// you therefore have to set Token or Public. Otherwise Serve fails, and Handler refuses every request.
type HandlerConfig struct {
	// Hosts are further names, without port, under which clients may call, such as that of a reverse
	// proxy. Localhost and loopback addresses always work, and from other machines so do all IP
	// addresses and this machine's name. The check keeps web pages out that use DNS rebinding.
	Hosts []string
	// CORSOrigins are the origins, such as https://app.example.org or tauri://localhost, whose pages may
	// read from a browser, as in a node's --cors-origins. They need the token like any other client. An
	// entry that is not an origin, such as "*" or "null", is logged and ignored.
	CORSOrigins []string
	// Token, unless it is "", is what every request has to send as "Authorization: Bearer TOKEN". Shared caches
	// must then not keep any response, unless one of your own routes sets another Cache-Control.
	Token string
	// Public declares that everybody may read the state, even if the node demands a token for reading. It has no
	// effect if Token is set.
	Public bool
	// Extend adds your own routes, which get the same checks. Web pages of other origins cannot call
	// those that write, even if CORSOrigins lists them. nil adds none.
	Extend func(*http.ServeMux)
}

// Handler returns an HTTP handler with which programs in any language read outcomes and the state:
//
//	GET /v1/outcomes/{id}?wait=SECONDS
//	GET /v1/state/value?key=KEY
//	GET /v1/state/range?prefix=PREFIX&limit=COUNT&after=NEXT
//
// The responses are JSON, as docs/applications.md describes, and errors are problem documents, like
// [client.Problem]. The handler answers from this instance, and never asks the node. Call [App.Sync]
// before you serve it.
//
// [App.Serve] serves the handler with the limits of a node. A server of your own needs limits too, and
// a write timeout of more than a minute, because a request may wait for that long.
func (a *App) Handler(cfg HandlerConfig) http.Handler { return a.handler(cfg, nil, nil) }

// handler is Handler with the slots of the requests that read the state, and with what answers probes. Both may be nil.
func (a *App) handler(cfg HandlerConfig, stateReads chan struct{}, probes http.HandlerFunc) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /v1/outcomes/{id}", a.route(a.getOutcome, "wait"))
	var readers httpguard.Holders
	mux.Handle("GET /v1/state/value", inTurn(stateReads, &readers, a.route(a.getValue, "key")))
	mux.Handle("GET /v1/state/range", inTurn(stateReads, &readers, a.route(a.getRange, "prefix", "limit", "after")))
	if cfg.Extend != nil {
		cfg.Extend(mux)
	}
	hosts := httpguard.NewHosts(cfg.Hosts)
	origin := http.NewCrossOriginProtection()
	origins := httpguard.NewOrigins(cfg.CORSOrigins, []string{"ETag", "Link", "Retry-After", "WWW-Authenticate"}, a.cfg.Logger)
	secret := input.Token(cfg.Token) // as token.Of reads it, without the line break of a file
	logRefusal := sync.OnceFunc(func() { a.cfg.Logger.Error("requests are refused", "error", errPrivateLedger) })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if cfg.Token != "" {
			w.Header().Set("Cache-Control", "private")
		}
		origins.SetHeaders(w.Header(), r)
		_, pattern := mux.Handler(r)
		probe := httpguard.ProbeAsGet(r)
		isOwnProbe := probes != nil && pattern == "" && httpguard.IsProbe(probe)
		wouldDisclose := a.wouldDisclose(cfg)
		if wouldDisclose {
			logRefusal()
		}
		switch {
		case isOwnProbe && wouldDisclose && probe.URL.Path == "/readyz":
			p := privateLedgerProblem()
			httpguard.WriteHealth(w, httpguard.FailedCheck{Name: "access", Code: p.Code, Detail: p.Detail})
		case isOwnProbe:
			probes(w, probe)
		case !hosts.Allow(r.Host, httpguard.ByLoopback(r)):
			writeProblem(w, newProblem(http.StatusForbidden, "unknown_host",
				"unknown host %.100q: call the application localhost or by its IP address, or allow the name in its HandlerConfig.Hosts", r.Host))
		case httpguard.IsPreflight(r) && origins.Allow(r):
			httpguard.AnswerPreflight(w, r)
		case origin.Check(r) != nil || origins.Allow(r) && !isRead(r): // Check takes tauri://localhost for the host localhost
			writeProblem(w, newProblem(http.StatusForbidden, "other_origin", "web pages of other origins cannot write: call the application from your own server"))
		case wouldDisclose:
			writeProblem(w, privateLedgerProblem())
		case cfg.Token != "" && !token.Equal(secret, token.Of(r)):
			w.Header().Set("WWW-Authenticate", fmt.Sprintf("Bearer realm=%q", a.cfg.Name))
			writeProblem(w, newProblem(http.StatusUnauthorized, "unauthorized", "%s", cmp.Or(token.Mistake(token.Of(r)),
				"the token is missing or wrong: send the header `Authorization: Bearer TOKEN`, with the application's token")))
		case pattern == "":
			mux.ServeHTTP(noRoute{w}, r)
		default:
			mux.ServeHTTP(w, r)
		}
	})
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// noRoute replaces the plain text with which a ServeMux answers a request that matches no pattern.
type noRoute struct{ http.ResponseWriter }

func (w noRoute) WriteHeader(status int) {
	p := newProblem(http.StatusNotFound, "", "no such path; try /v1/outcomes/ID, /v1/state/value or /v1/state/range")
	if status == http.StatusMethodNotAllowed {
		p = newProblem(status, "", "this path does not support the request's method; use %s", w.Header().Get("Allow"))
	}
	writeProblem(w.ResponseWriter, p)
}

func (noRoute) Write(text []byte) (int, error) { return len(text), nil }

// route returns a handler that accepts some query parameters, and sends what answer returns as JSON.
func (a *App) route(answer func(*http.Request, url.Values) (any, error), parameters ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var body any
		query, err := parseQuery(r.URL.RawQuery, parameters)
		if err == nil {
			body, err = answer(r, query)
		}
		if err != nil {
			writeProblem(w, a.problemOf(err))
			return
		}
		writeJSON(w, http.StatusOK, "application/json", body)
	}
}

// parseQuery refuses what URL.Query would drop, because a lost prefix would select the whole state.
func parseQuery(raw string, known []string) (url.Values, error) {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return nil, badRequest("query: %v; write %% as %%25, and ; as %%3B", err)
	}
	for name, values := range query {
		if !slices.Contains(known, name) {
			return nil, badRequest("unknown query parameter %.60q: this path has %s", name, strings.Join(known, ", "))
		}
		if len(values) > 1 {
			return nil, badRequest("query.%s: want one value, got %d", name, len(values))
		}
	}
	return query, nil
}

// number returns a query parameter from low to high, or fallback if the query lacks it.
func number(query url.Values, name string, fallback, low, high uint64) (uint64, error) {
	if !query.Has(name) {
		return fallback, nil
	}
	n, err := input.Uint(query.Get(name), low, high)
	if err != nil {
		return 0, badRequest("query.%s: %v", name, err)
	}
	return n, nil
}

// problemOf translates an error. Clients do not get the text of the App's errors, which may name its files.
func (a *App) problemOf(err error) *client.Problem {
	if p, ok := errors.AsType[*client.Problem](err); ok {
		return p
	}
	if a.whyStopped() != nil {
		return newProblem(http.StatusServiceUnavailable, "stopped", "the application has stopped: ask another instance, or tell the operator of this one")
	}
	if errors.Is(err, ErrRebuilding) || errors.Is(err, pebbledb.ErrDamaged) {
		p := newProblem(http.StatusServiceUnavailable, "rebuilding", "%v", ErrRebuilding)
		p.RetryAfter = 1
		return p
	}
	a.cfg.Logger.Error("request failed", "error", err)
	return newProblem(http.StatusInternalServerError, "", "the application failed to answer; see its log")
}

func newProblem(status int, code, format string, args ...any) *client.Problem {
	return &client.Problem{Title: http.StatusText(status), Status: status, Code: code, Detail: fmt.Sprintf(format, args...)}
}

func badRequest(format string, args ...any) error {
	return newProblem(http.StatusBadRequest, "", format, args...)
}

func writeProblem(w http.ResponseWriter, p *client.Problem) {
	if p.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(p.RetryAfter))
	}
	writeJSON(w, p.Status, "application/problem+json", p)
}

func writeJSON(w http.ResponseWriter, status int, mediaType string, body any) {
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has left
}
