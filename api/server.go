// Package api serves a node's HTTP API: JSON under /v1, described by OpenAPI 3.1 at
// /openapi.json and shown as a page at /docs. Blocks, headers and transactions are sent in
// their canonical bytes. Errors are problem documents (RFC 9457). /v1/events is a stream of
// everything that happens, including reverted blocks, from any position in the chain.
//
// The API reads the node and submits what clients send; all rules are elsewhere. Web pages of
// other origins can call it only if Config.CORSOrigins lists them, and clients on other machines need
// the node's token to write. A node can demand a token for reading too (Config.Auth).
// Package api/client is the Go client.
package api

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/internal/profiles"
	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/group/adoption"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// Limits of one connection.
const (
	headerTimeout  = httpguard.HeaderTimeout
	maxHeaderBytes = httpguard.MaxHeaderBytes
	maxBodyBytes   = httpguard.MaxBodyBytes
)

// Paths that have limits or permissions of their own.
const (
	eventsPath   = "/v1/events"
	adminPath    = "/v1/admin/"
	blocksPath   = "/v1/blocks"
	templatePath = "/v1/template"
	submitPath   = "/v1/transactions"
	debugPath    = "/debug/pprof/"
	livePath     = "/livez"
	readyPath    = "/readyz"
	metricsPath  = "/metrics"
)

// Config configures a Server.
type Config struct {
	Logger *slog.Logger // nil discards
	// Hosts are further names, without port, under which clients may call the API: those of a
	// reverse proxy or of a container. The machine's name, localhost and IP addresses always work.
	Hosts []string
	// CORSOrigins are the origins, such as https://app.example.org or tauri://localhost, whose pages may call
	// the API. They have at most the rights of a reading token, whatever token they send. An entry that is
	// not an origin, such as "*" or "null", is logged and ignored.
	CORSOrigins []string
	// Debug serves profiles of the running program at /debug/pprof/. They need the token.
	Debug bool
	// Extend adds further paths, which have the same limits and permissions. nil adds none.
	Extend func(*http.ServeMux)
	// Token allows writing from other machines, fetching templates, submitting blocks, and /v1/admin. Without one, none of these is possible.
	// Set it to the node's APIToken, which commands read from the data directory.
	Token string
	// Auth says whether reading needs a token: Token, that of the data directory, or a reading token.
	Auth Auth
	// Predecessors are the genesis files of earlier ledgers. The API serves them, and the web UI checks their
	// receipts against them.
	Predecessors []chain.Params
}

// Server is the API of one node. It is safe for concurrent use.
type Server struct {
	log     *slog.Logger
	access  access
	limits  limits
	handler http.Handler
	serving *serving

	metrics   *prometheus.Registry
	responses [6]prometheus.Counter // by the first digit of the status
}

// New returns the API of a node. The node must stay open until Serve returns.
func New(n *node.Node, cfg Config) *Server {
	mux := http.NewServeMux()
	s := newServer(cfg, mux)
	s.access.protect(n, cfg.Auth)
	addRoutes(mux, n, s.log, cfg.Predecessors...)
	h := &handlers{node: n, log: s.log}
	s.metrics.MustRegister(warningMetrics{h, s.access.reading}, voteMetrics{h})
	web.Register(mux)
	mux.Handle("GET "+metricsPath, promhttp.HandlerFor(prometheus.Gatherers{n.Metrics(), s.metrics},
		promhttp.HandlerOpts{ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelWarn)}))
	if cfg.Debug {
		profiles.Register(mux, debugPath)
	}
	if cfg.Extend != nil {
		cfg.Extend(mux)
	}
	return s
}

// newServer puts the API's permissions, limits and metrics around a handler.
func newServer(cfg Config, handler http.Handler) *Server {
	log := cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	s := &Server{log: log, access: newAccess(cfg), limits: defaultLimits(), handler: handler, serving: &serving{}}
	s.access.cors = httpguard.NewOrigins(cfg.CORSOrigins, exposedHeaders(), log)
	s.metrics = s.registerMetrics()
	return s
}

// usualHeaders are in every answer, unless its handler replaces them. Their values are shared, which saves an allocation for each.
var usualHeaders = http.Header{
	"Cache-Control":                {"no-store"},
	"Content-Security-Policy":      {"default-src 'none'; frame-ancestors 'none'"},
	"Cross-Origin-Resource-Policy": {"same-origin"},
	"X-Content-Type-Options":       {"nosniff"},
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if httpguard.TransferOf(r.Context()) == nil { // a program has mounted the API in a server of its own
		httpguard.LimitTransfers(s, transfer.Silence).ServeHTTP(w, r)
		return
	}
	out := &responseWriter{ResponseWriter: w, prefix: prefixOf(r)}
	// A request to an open node may have the password of a proxy, which a cache in front of it has to respect.
	out.isPrivate = s.access.private || r.Header.Get("Authorization") != ""
	if !httpguard.ByLoopback(r) && strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		out.compressing = s.limits.compressing
	}
	defer func() { s.responses[max(out.status, http.StatusOK)/100].Inc() }()
	defer s.recoverPanic(out, r)
	h := out.Header()
	maps.Copy(h, usualHeaders)
	s.access.cors.SetHeaders(h, r)
	r, who, done := s.access.identify(httpguard.ProbeAsGet(r))
	defer done()
	if p := s.access.check(r, who); p != nil {
		if p.Status == http.StatusUnauthorized {
			h.Set("WWW-Authenticate", `Bearer realm="lp2pnode"`)
		}
		p.write(out)
		return
	}
	if httpguard.IsPreflight(r) {
		httpguard.AnswerPreflight(out, r)
		return
	}
	s.access.answerChallenge(h, r)
	if needsToken(r) {
		httpguard.KeepOpen(r) // a backup takes long
	}
	if r.Body != http.NoBody || !isRead(r) {
		// net/http inspects the body of its own request to find unread bytes, which it would
		// otherwise take for the next request. So only the copy from identify gets another body.
		defer discardRefused(out, r.Body)
		r.Body = http.MaxBytesReader(out, r.Body, maxBodyBytes)
	}
	limiter, err := s.limits.of(r)
	if err != nil {
		newProblem(http.StatusRequestTimeout, "cannot read the request body: %v", err).write(out)
		return
	}
	wait, status := queueing(r)
	ctx, release, ok := limiter.acquire(r.Context(), remoteAddr(r), wait)
	if !ok {
		p := newProblem(status, "too many requests: the node answers %d of this kind at a time, "+
			"a quarter of them for one address; try again", cap(limiter.slots)).withCode(codeBusy)
		p.RetryAfter = retryAfter
		p.write(out)
		return
	}
	defer release()
	out.memory = s.limits.memoryFor(r, wait)
	defer out.memory.release()
	defer out.freeCompressor()
	ctx = context.WithValue(ctx, memoryKey{}, out.memory)
	if out.prefix != "" {
		ctx = context.WithValue(ctx, prefixKey{}, out.prefix)
	}
	s.handler.ServeHTTP(out, r.WithContext(ctx))
	if out.gzip != nil {
		_ = out.gzip.Close() // fails only if the client has left
	}
}

// recoverPanic logs a panic of a handler. The client gets a problem that does not say why.
func (s *Server) recoverPanic(w *responseWriter, r *http.Request) {
	cause := recover()
	if cause == nil {
		return
	}
	if err, ok := cause.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(cause)
	}
	s.log.Error("api panic", "method", r.Method, "path", r.URL.Path, "panic", cause, "stack", string(debug.Stack()))
	if w.status != 0 {
		panic(http.ErrAbortHandler) // the client must see that the response is incomplete
	}
	internalProblem().write(w)
}

// Serve answers requests on a listener until ctx ends. It closes the listener, and returns nil
// when the last request has ended: then the node may be closed. The contexts of requests end
// with ctx. Connections take at most three eighths of the files that the process may open.
//
// Several calls may serve different listeners at once, and then the last one waits for the requests. After that, the
// Server is used up, and Serve returns an error.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	if l == nil {
		return errors.New("serve the API: the listener is nil")
	}
	if s.serving == nil {
		return errors.Join(errors.New("serve the API: make the server with api.New"), l.Close())
	}
	if !s.serving.begin() {
		return errors.Join(fmt.Errorf("serve the API on %s: this server has stopped: make another one with api.New", l.Addr()), l.Close())
	}
	server := httpguard.NewServer(ctx, s, s.log)
	s.access.listensOn(l.Addr())
	err := httpguard.Serve(ctx, server, httpguard.LimitConnectionsTo(server, l, s.limits.connections, s.log))
	if s.serving.end() {
		s.limits.drain()
	}
	if err != nil {
		return fmt.Errorf("serve the API on %s: %w", l.Addr(), err)
	}
	return nil
}

// serving counts the calls of Serve, because only the last one may take all slots of the limits.
type serving struct {
	mu       sync.Mutex
	calls    int  // guarded by mu
	hasEnded bool // guarded by mu
}

// begin reports whether a call may serve.
func (s *serving) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasEnded {
		s.calls++
	}
	return !s.hasEnded
}

// end reports whether a call was the last one.
func (s *serving) end() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.calls--
	s.hasEnded = s.calls == 0
	return s.hasEnded
}

// gzipWriters are reused, because each one takes a megabyte.
var gzipWriters = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return w
}}

// responseWriter records the status. It turns plain-text errors of the mux and of libraries
// into problems, and compresses lists for other machines.
type responseWriter struct {
	http.ResponseWriter
	prefix      string        // the path below which a proxy serves the API
	isPrivate   bool          // no shared cache may keep the response
	status      int           // 0 until something is sent
	textError   int           // status of a plain-text error whose text follows
	compressing chan struct{} // the limit of compressors, if the client is on another machine and accepts gzip
	gzip        *gzip.Writer  // nil if the body is sent as it is
	memory      requestMemory
}

// takeCompressor reports whether the response can be compressed.
func (w *responseWriter) takeCompressor() bool {
	select {
	case w.compressing <- struct{}{}:
		w.gzip = gzipWriters.Get().(*gzip.Writer)
		w.gzip.Reset(w.ResponseWriter)
		return true
	default:
		return false
	}
}

func (w *responseWriter) freeCompressor() {
	if w.gzip != nil {
		gzipWriters.Put(w.gzip)
		w.gzip = nil
		<-w.compressing
	}
}

func (w *responseWriter) WriteHeader(status int) {
	if status >= http.StatusBadRequest && strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain") {
		w.textError = status
		return
	}
	if w.status < http.StatusOK {
		w.status = status
	}
	if w.prefix != "" {
		prefixLinks(w.Header(), w.prefix)
	}
	if w.isPrivate {
		forbidSharedCaches(w.Header())
	}
	// An ETag stands for exact bytes.
	h := w.Header()
	compressible := status == http.StatusOK && h.Get("Content-Type") == "application/json" && h.Get("ETag") == ""
	if compressible && w.gzip == nil && w.takeCompressor() {
		h.Set("Content-Encoding", "gzip")
		h.Add("Vary", "Accept-Encoding")
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *responseWriter) Write(b []byte) (int, error) {
	if status := w.textError; status != 0 {
		w.textError = 0
		detail := string(bytes.TrimSpace(b))
		switch allow := w.Header().Get("Allow"); {
		case status == http.StatusMethodNotAllowed:
			detail = "this path does not support the request's method; use " + allow
		case detail == "404 page not found":
			detail = "no such path; /openapi.json lists all paths"
		}
		newProblem(status, "%s", detail).write(w)
		return len(b), nil
	}
	if w.status == 0 {
		w.WriteHeader(http.StatusOK)
	}
	w.memory.body.shrink(0)
	if w.gzip != nil {
		return writeInPieces(w.gzip, b, w.memory.work, w.abort)
	}
	return writeInPieces(w.ResponseWriter, b, w.memory.work, w.abort)
}

// abort makes a write fail that waits for the client.
func (w *responseWriter) abort() {
	_ = http.NewResponseController(w.ResponseWriter).SetWriteDeadline(time.Now()) // not every writer has deadlines
}

// Unwrap implements the interface that http.ResponseController uses.
func (w *responseWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

const problemType = "application/problem+json" // RFC 9457

// problem is a client.Problem that handlers return as an error. It implements
// huma.StatusError, huma.HeadersError and huma.ContentTypeFilter.
type problem client.Problem

func newProblem(status int, format string, args ...any) *problem {
	return &problem{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)}
}

// withCode names the problem for programs.
func (p *problem) withCode(code string) *problem {
	p.Code = code
	return p
}

// internalProblem is all that clients learn about a failure of the node.
func internalProblem() *problem {
	return newProblem(http.StatusInternalServerError, "the node failed to answer; see its log")
}

func (p *problem) Error() string             { return p.Detail }
func (p *problem) GetStatus() int            { return p.Status }
func (p *problem) ContentType(string) string { return problemType }

// retryAfter is the pause that an overloaded node asks for, in seconds.
const retryAfter = 1

func (p *problem) GetHeaders() http.Header {
	if p.RetryAfter == 0 {
		return nil
	}
	return http.Header{"Retry-After": {strconv.Itoa(p.RetryAfter)}}
}

// write sends the problem without huma.
func (p *problem) write(w http.ResponseWriter) {
	maps.Copy(w.Header(), p.GetHeaders())
	w.Header().Set("Content-Type", problemType)
	w.WriteHeader(p.Status)
	_ = json.NewEncoder(w).Encode(p) // fails only if the client has left
}

// errorStatuses lists the errors of the node that clients may see. The first match counts.
var errorStatuses = []struct {
	status int
	errs   []error
}{
	{http.StatusNotFound, []error{store.ErrNotFound}},
	{http.StatusUnprocessableEntity, []error{
		chain.ErrInvalid, reputation.ErrBan, invite.ErrInvalid, members.ErrChange, node.ErrBackupDir, token.ErrName, adoption.ErrRefused,
	}},
	{http.StatusConflict, []error{
		ending.ErrEnded, chain.ErrInvalidState, ledger.ErrNoHistory, reputation.ErrTooManyBans,
		members.ErrOpen, members.ErrNotOwner, node.ErrUnreachable, node.ErrBusy, token.ErrExists, token.ErrFull, adoption.ErrTooLate,
		nodeerr.ErrNoMiner, nodeerr.ErrNoPause,
	}},
	{http.StatusInsufficientStorage, []error{chain.ErrWritesPaused}},
	{http.StatusTooManyRequests, []error{chain.ErrPolicy}},
}

// problemOf translates an error of the node. Unknown errors are logged, and the client does not
// see them.
func problemOf(ctx context.Context, log *slog.Logger, operation string, err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	if ctx.Err() != nil {
		return newProblem(http.StatusServiceUnavailable, "the client has left, or the node is stopping")
	}
	if errors.Is(err, store.ErrDamaged) { // the store has logged it
		return unavailable("store_damaged", "the node's store is damaged")
	}
	if errors.Is(err, store.ErrWrongRow) {
		log.Error("api request failed", "operation", operation, "error", err, "hint", "run lp2pnode chain verify")
		return unavailable("store_damaged", "the node's store has a wrong row")
	}
	if errors.Is(err, node.ErrIncomplete) {
		p := newProblem(http.StatusServiceUnavailable, "%v", err).withCode("store_incomplete")
		p.RetryAfter = retryAfter
		return p
	}
	for _, known := range errorStatuses {
		if slices.ContainsFunc(known.errs, func(target error) bool { return errors.Is(err, target) }) {
			p := newProblem(known.status, "%v", err)
			if rule, ok := errors.AsType[*chain.RuleError](err); ok {
				p.Rule, p.Want, p.Got = string(rule.Rule), rule.Want, rule.Got
			}
			if errors.Is(err, ending.ErrEnded) {
				p.Code = ending.Code
			}
			if errors.Is(err, mempool.ErrFull) {
				p.RetryAfter = retryAfter
			}
			return p
		}
	}
	log.Error("api request failed", "operation", operation, "error", err)
	return internalProblem()
}

// toProblem is a huma.Transformer that turns huma's own errors into problems.
func toProblem(_ huma.Context, _ string, v any) (any, error) {
	e, ok := v.(*huma.ErrorModel)
	if !ok {
		return v, nil
	}
	details := convert(e.Errors, func(d *huma.ErrorDetail) string { return d.Location + ": " + d.Message })
	return newProblem(e.Status, "%s", cmp.Or(strings.Join(details, "; "), e.Detail)), nil
}
