package httpguard

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// CodeStarting is the code of /readyz while a service starts.
const CodeStarting = "starting"

// UsualStart is how long a probe waits for the end of a start, which is far below the timeouts of supervisors.
const UsualStart = 250 * time.Millisecond

// StartupConfig configures a Startup.
type StartupConfig struct {
	// Activity is what the service does first; everybody may read it. If it is "", probes wait for the first Report.
	Activity string
	Quiet    time.Duration // for so long after the beginning, probes wait too, so that a quick start shows nothing new
	// MustWait, if not nil, finds the probes that only the service itself can answer.
	MustWait func(*http.Request) bool
	// Limit, if not 0, is how long a request is held at most. Refuse answers it then, and the service never gets it.
	// It needs an Activity.
	Limit  time.Duration
	Refuse func(w http.ResponseWriter, activity string)
	Logger *slog.Logger
}

// Startup serves the listener of a service until the service can. It answers /livez and /readyz, and
// holds all other requests until the service takes over. It drops those whose clients have left by then.
// It is safe for concurrent use.
//
// The connections of that time stay with the Startup's own server, which passes one request of each to
// the service's handler. All later connections go straight to the service's server.
type Startup struct {
	cfg      StartupConfig
	listener net.Listener
	activity atomic.Pointer[string]
	reported chan struct{} // closed by the first Report
	quietEnd time.Time
	accepted chan accepted // from the listener; closed after the last Accept that began during the start

	handler http.Handler  // set before started is closed
	started chan struct{} // closed when the service takes over
	closed  chan struct{} // closed by Close
	cancel  func()        // ends the Startup's own server
	close   func()
}

type accepted struct {
	conn net.Conn
	err  error
}

// ServeStartup begins to answer on a listener. The contexts of requests end with ctx. The caller must call Close.
func ServeStartup(ctx context.Context, l net.Listener, cfg StartupConfig) *Startup {
	s := &Startup{
		cfg: cfg, listener: l, quietEnd: time.Now().Add(cfg.Quiet),
		reported: make(chan struct{}), accepted: make(chan accepted), started: make(chan struct{}), closed: make(chan struct{}),
	}
	if cfg.Activity != "" {
		s.Report(cfg.Activity)
	}
	ctx, cancel := context.WithCancel(ctx)
	s.cancel = cancel
	// The body of a held request gets the longest pause that any service allows.
	server := NewPatientServer(ctx, http.HandlerFunc(s.serveHTTP), WriteSilence, cfg.Logger)
	limited := LimitConnections(server, &earlyListener{Startup: s, stopped: make(chan struct{})}, cfg.Logger)
	var running sync.WaitGroup
	running.Go(s.accept)
	running.Go(func() { _ = Serve(ctx, server, limited) }) // The service's server meets the same error of the listener.
	s.close = sync.OnceFunc(func() {
		close(s.closed)
		cancel()
		_ = l.Close() // The service may have closed it.
		running.Wait()
	})
	return s
}

// Report says what the service is doing now. Everybody may read that.
func (s *Startup) Report(activity string) {
	if s.activity.Swap(&activity) == nil {
		close(s.reported)
	}
}

// HandOver returns the listener for the service's own server, whose handler it needs. The start ends when
// that server first accepts. The connections of the start end with ctx, like that server's. Call it only once.
func (s *Startup) HandOver(ctx context.Context, handler http.Handler) net.Listener {
	context.AfterFunc(ctx, s.cancel)
	s.handler = handler
	return &serviceListener{Listener: s.listener, accepted: s.accepted, begin: sync.OnceFunc(func() { close(s.started) })}
}

// Close closes the listener and the connections of the start. Requests that still wait get no answer.
func (s *Startup) Close() { s.close() }

func (s *Startup) hasStarted() bool { return isClosed(s.started) }

// accept passes connections to whichever server takes them. An Accept cannot be interrupted, so the
// service's server gets its first connection from here.
func (s *Startup) accept() {
	defer close(s.accepted)
	for !s.hasStarted() {
		conn, err := s.listener.Accept()
		select {
		case s.accepted <- accepted{conn, err}:
		case <-s.closed:
			if err == nil {
				_ = conn.Close() // nobody serves it
			}
			return
		}
	}
}

// await waits until a request can be answered, and reports false if ctx ends first.
func (s *Startup) await(ctx context.Context, mayBeEarly bool) bool {
	var reported <-chan struct{}
	if mayBeEarly {
		reported = s.reported
	}
	var quietEnd <-chan time.Time
	for {
		select {
		case <-reported:
			reported = nil
			quietEnd = time.After(time.Until(s.quietEnd))
		case <-quietEnd:
			return true
		case <-s.started:
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// hold is await within the limit of a request.
func (s *Startup) hold(r *http.Request) (isInTime bool) {
	ctx := r.Context()
	if s.cfg.Limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.cfg.Limit)
		defer cancel()
	}
	mayBeEarly := IsProbe(ProbeAsGet(r)) && (s.cfg.MustWait == nil || !s.cfg.MustWait(r))
	return s.await(ctx, mayBeEarly)
}

func (s *Startup) serveHTTP(w http.ResponseWriter, r *http.Request) {
	arrived := time.Now()
	var body *heldBody
	if r.Body != http.NoBody {
		body = holdBody(http.NewResponseController(w), r)
		defer body.stop()
	}
	isInTime := s.hold(r)
	isAbandoned := body != nil && body.isAbandoned()
	if isAbandoned || r.Context().Err() != nil {
		panic(http.ErrAbortHandler) // or net/http would answer with status 200
	}
	r = r.WithContext(context.WithValue(r.Context(), heldKey{}, time.Since(arrived)))
	if body != nil {
		r.Body = body
	}
	if r.Header.Get("Upgrade") == "" || !isInTime { // so that the client's next request reaches the service's server, and its limits
		w.Header().Set("Connection", "close")
	}
	switch {
	case !isInTime:
		s.cfg.Refuse(w, *s.activity.Load())
	case s.hasStarted():
		s.handler.ServeHTTP(w, r)
	case ProbeAsGet(r).URL.Path == "/livez":
		WriteHealth(w)
	default:
		WriteHealth(w, FailedCheck{Name: "start", Code: CodeStarting, Detail: *s.activity.Load(), Fix: "wait for the start to end; the log says more"})
	}
}

// FailedCheck is a check of /readyz that fails, in the form of client.Check.
type FailedCheck struct {
	Name   string `json:"name"`
	OK     bool   `json:"ok"`
	Detail string `json:"detail,omitempty"`
	Fix    string `json:"fix,omitempty"`
	Code   string `json:"code,omitempty"`
}

// WriteHealth answers a probe in the form of client.Health, with status 200 if no check fails.
func WriteHealth(w http.ResponseWriter, failed ...FailedCheck) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if len(failed) > 0 {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(struct { // fails only if the client has left
		OK     bool          `json:"ok"`
		Checks []FailedCheck `json:"checks"`
	}{len(failed) == 0, append([]FailedCheck{}, failed...)})
}

// earlyListener has the connections that arrive during the start. Afterwards it waits to be closed.
type earlyListener struct {
	*Startup
	stopped chan struct{}
	once    sync.Once
}

func (l *earlyListener) Accept() (net.Conn, error) {
	select {
	case next, ok := <-l.accepted:
		if ok {
			return next.conn, next.err
		}
	case <-l.started:
	case <-l.stopped:
	}
	<-l.stopped
	return nil, net.ErrClosed
}

func (l *earlyListener) Addr() net.Addr { return l.listener.Addr() }

func (l *earlyListener) Close() error {
	l.once.Do(func() { close(l.stopped) })
	return nil
}

// serviceListener has the connections that arrive after the start.
type serviceListener struct {
	net.Listener
	accepted <-chan accepted
	begin    func()
}

func (l *serviceListener) Accept() (net.Conn, error) {
	l.begin()
	if next, ok := <-l.accepted; ok {
		return next.conn, next.err
	}
	return l.Listener.Accept()
}
