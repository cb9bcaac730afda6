package serve

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/token"
)

// retryAfter is the pause that statuses 429 and 503 ask for, in seconds.
const retryAfter = 1

// Route is one operation of a Server. The server checks Host and Origin for it, and logs no URL.
type Route struct {
	Pattern   string // method and path, such as "POST /v1/records"
	Operation string // its description for OpenAPI as JSON, without security
	Handler   http.Handler

	// Token is what a request must have. It then counts for Config.Rate. With "" the route is public.
	Token      string
	TokenInURL bool             // the query parameter token may have it
	Busy       http.HandlerFunc // answers a request above the rate; nil is status 429

	limit *rateLimit // in place of Config.Rate, or nil
}

// rateLimit limits the requests of some routes.
type rateLimit struct {
	*rate.Limiter
	flag string // that sets it
}

// newRateLimit returns a limit of requests a second, or none for 0.
func newRateLimit(perSecond int, flag string) *rateLimit {
	if perSecond == 0 {
		return &rateLimit{rate.NewLimiter(rate.Inf, 0), flag}
	}
	return &rateLimit{rate.NewLimiter(rate.Limit(perSecond), perSecond), flag}
}

// Handle adds a route. Call it before Serve.
func (s *Server) Handle(route Route) {
	s.routes = append(s.routes, route)
	limit := cmp.Or(route.limit, s.limit)
	s.mux.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case route.Token == "":
			route.Handler.ServeHTTP(w, r)
		case !route.admits(r):
			route.refuse(w, r)
		case limit.Allow():
			httpguard.KeepOpen(r)
			route.Handler.ServeHTTP(w, r)
		case route.Busy != nil:
			route.Busy(w, r)
		default:
			WriteProblem(w, http.StatusTooManyRequests, "rate_limited", fmt.Sprintf("too many requests: the server takes %d a second (its %s); repeat the request", limit.Burst(), limit.flag))
		}
	})
}

func (route *Route) admits(r *http.Request) bool {
	return token.Equal(route.Token, token.Of(r)) || route.TokenInURL && token.Equal(route.Token, input.Token(r.URL.Query().Get("token")))
}

func (route *Route) refuse(w http.ResponseWriter, r *http.Request) {
	detail := "the token is missing or wrong: send the header `Authorization: Bearer TOKEN`, with the content of the server's --token-file"
	sent := token.Of(r)
	if route.TokenInURL {
		detail = "the token is missing or wrong: end the URL with ?token=TOKEN, with the token of this path"
		sent = cmp.Or(input.Token(r.URL.Query().Get("token")), sent)
	}
	w.Header().Set("WWW-Authenticate", `Bearer realm="lp2pnode serve"`)
	WriteProblem(w, http.StatusUnauthorized, "unauthorized", cmp.Or(token.Mistake(sent), detail))
}

// ServeHTTP checks what all routes have in common, and counts the response.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = httpguard.ProbeAsGet(r)
	out := &statusWriter{ResponseWriter: w}
	if s.admit(out, r) {
		s.mux.ServeHTTP(out, r)
	}
	s.count(r, cmp.Or(out.status, http.StatusOK))
}

// usualHeaders are in every answer. Their values are shared, which saves an allocation for each.
var usualHeaders = http.Header{
	"Cache-Control":           {"no-store"},
	"Content-Security-Policy": {"default-src 'none'; frame-ancestors 'none'"},
	"X-Content-Type-Options":  {"nosniff"},
}

// admit sets the headers of every answer. It answers a request for another host or from a web page, and then reports false.
func (s *Server) admit(w http.ResponseWriter, r *http.Request) bool {
	maps.Copy(w.Header(), usualHeaders)
	switch {
	case !s.hosts.Allow(r.Host, httpguard.ByLoopback(r)):
		WriteProblem(w, http.StatusForbidden, "unknown_host", fmt.Sprintf("unknown host %.100q: call the server localhost or by its IP address, or allow the name with --hosts", r.Host))
	case s.origin.Check(r) != nil:
		WriteProblem(w, http.StatusForbidden, "other_origin", "web pages cannot record: call the server from your own server, which keeps the token")
	default:
		return true
	}
	return false
}

func (s *Server) count(r *http.Request, status int) {
	_, path, _ := strings.Cut(r.Pattern, " ")
	s.metrics.requests.WithLabelValues(cmp.Or(path, "other"), strconv.Itoa(status)).Inc()
}

// noRoute answers a request that matches no route.
func (s *Server) noRoute(w http.ResponseWriter, r *http.Request) {
	for _, route := range s.routes {
		if method, path, _ := strings.Cut(route.Pattern, " "); path == r.URL.Path {
			w.Header().Set("Allow", method)
			WriteProblem(w, http.StatusMethodNotAllowed, "", "this path does not support the request's method; use "+method)
			return
		}
	}
	WriteProblem(w, http.StatusNotFound, "", "no such path; /openapi.json lists all paths")
}

// statusWriter notes the status of a response.
type statusWriter struct {
	http.ResponseWriter
	status int
}

func (w *statusWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap implements the interface that http.ResponseController uses.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteProblem answers with a problem document (RFC 9457). Statuses 429 and 503 get Retry-After.
func WriteProblem(w http.ResponseWriter, status int, code, detail string) {
	p := client.Problem{Title: http.StatusText(status), Status: status, Code: code, Detail: detail}
	if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		p.RetryAfter = retryAfter
		w.Header().Set("Retry-After", strconv.Itoa(retryAfter))
	}
	writeJSON(w, status, "application/problem+json", p)
}

func writeJSON(w http.ResponseWriter, status int, mediaType string, v any) {
	w.Header().Set("Content-Type", mediaType)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v) // fails only if the client has left
}

// problem is an error that has its answer.
type problem struct {
	status       int
	code, detail string
}

func newProblem(status int, code, format string, args ...any) *problem {
	return &problem{status, code, fmt.Sprintf(format, args...)}
}

func (p *problem) Error() string { return p.detail }
