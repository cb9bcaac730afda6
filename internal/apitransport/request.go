package apitransport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/tcpstat"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

const (
	// checkInterval is the time between two looks at a request or a connection. Most requests end before the first.
	checkInterval = 500 * time.Millisecond
	// uploadBytes is the most that a transport gets of a body at a time, so that its reads follow the upload.
	uploadBytes = 32 << 10
	// A transfer that loses packets stands still for some round trips, which take seconds on a full link.
	repairTrips = 3
	maxRepair   = 7 * time.Second
)

// timeoutError matches context.DeadlineExceeded, so that callers treat it like their own deadlines.
type timeoutError string

func (e timeoutError) Error() string { return string(e) }
func (timeoutError) Timeout() bool   { return true }
func (timeoutError) Unwrap() error   { return context.DeadlineExceeded }

var (
	errSilent = timeoutError("the server has gone silent")
	// ErrTooSlow ends a transfer that is below the floor. It matches context.DeadlineExceeded.
	ErrTooSlow error = timeoutError(fmt.Sprintf("the transfer is slower than %d bytes a second", transfer.Floor))
)

// Limits are the limits of a request that depend on its kind.
type Limits struct {
	// Answer is how long the server may take for the headers of its answer, from when the upload has last advanced.
	Answer time.Duration
	// IsStream means that the body pauses between its messages. It may then be silent for as long as Answer, and has no floor.
	IsStream bool
	// Activity, if not nil, notes when bytes of the answer arrive, or when a slow upload advances.
	Activity *Activity
}

// Do is client.Do under the rule of package transfer, which holds until the caller closes the body. The time
// between the caller's reads does not count. If a limit ends the request, the error matches context.DeadlineExceeded.
func Do(client *http.Client, req *http.Request, limits Limits) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	now := time.Now()
	w := &watch{limits: limits, cancel: cancel, done: ctx.Done(), checked: now, moved: now}
	w.cause = func() error { return context.Cause(ctx) }
	if !limits.IsStream {
		w.job = activityOf(ctx)
	}
	req = req.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: w.useConn}))
	w.followUpload(req)
	w.mu.Lock()
	w.timer = time.AfterFunc(min(checkInterval, limits.Answer), w.check)
	w.mu.Unlock()
	resp, err := client.Do(req)
	if err != nil {
		if failure, ok := errors.AsType[*url.Error](err); ok {
			failure.Err = w.explain(failure.Err)
		}
		w.stop()
		return nil, err
	}
	w.beginAnswer(resp)
	resp.Body = answerBody{resp.Body, w}
	return resp, nil
}

// watch applies the rule to one request.
type watch struct {
	limits Limits
	job    *Activity // of the context, or nil
	cancel context.CancelCauseFunc
	cause  func() error
	done   <-chan struct{}

	mu         sync.Mutex // guards the following
	timer      *time.Timer
	conn       net.Conn // nil until the transport names it, which not all do
	isAnswered bool     // the headers have arrived
	isShared   bool     // the connection also carries pings and other requests
	isReading  bool     // the caller waits for the body
	bytes      int64    // of both bodies
	moved      time.Time
	waited     time.Duration // what counts against the floor

	// These are from the last check.
	checked      time.Time
	checkedBytes int64
	counts       tcpstat.Counts
	isComparable bool // it saw the same connection and the same direction
}

func (w *watch) useConn(info httptrace.GotConnInfo) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conn = info.Conn
	w.isComparable = false
}

// followUpload counts the bytes that the transport takes. A small body stays as it is, because net/http
// sends one that it knows to be in memory together with the headers.
func (w *watch) followUpload(req *http.Request) {
	if req.ContentLength <= pieceBytes {
		return
	}
	req.Body = uploadBody{req.Body, w}
	if again := req.GetBody; again != nil {
		req.GetBody = func() (io.ReadCloser, error) {
			body, err := again()
			return uploadBody{body, w}, err
		}
	}
}

func (w *watch) beginAnswer(resp *http.Response) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isAnswered = true
	w.isShared = resp.ProtoMajor == 2
	w.isComparable = false
	w.moved = time.Now()
}

func (w *watch) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	select {
	case <-w.done:
		return
	default:
	}
	now := time.Now()
	counts := countsOf(w.conn)
	isCallersTurn := w.isAnswered && !w.isReading
	switch {
	case w.isComparable && w.hasAdvanced(counts):
		w.moved = now
		repair := min(repairTrips*counts.RoundTrip, maxRepair)
		w.limits.Activity.note(repair)
		w.job.note(repair)
	case isCallersTurn:
		w.moved = now
	}
	if !isCallersTurn {
		w.waited += now.Sub(w.checked)
	}
	w.checked = now
	w.checkedBytes = w.bytes
	w.counts = counts
	w.isComparable = true

	left := w.allowedSilence() - now.Sub(w.moved)
	switch {
	case left <= 0 && w.isAnswered:
		w.cancel(errSilent)
	case left <= 0:
		w.cancel(context.DeadlineExceeded)
	case w.waited > transfer.Allowance(w.bytes):
		w.cancel(ErrTooSlow)
	default:
		w.timer.Reset(min(checkInterval, left))
	}
}

// hasAdvanced reports whether bytes have moved since the last check. Before the answer only the upload counts,
// because a proxy answers pings also while its node is frozen. The caller holds mu.
func (w *watch) hasAdvanced(counts tcpstat.Counts) bool {
	switch {
	case w.bytes != w.checkedBytes:
		return true
	case !w.isAnswered:
		return counts.HasSentSince(w.counts)
	}
	received := counts.Received - w.counts.Received // zero while packets arrive behind a lost one
	mayBePing := w.isShared && received > 0 && received <= tcpstat.SmallBytes
	return counts.HasReceivedSince(w.counts) && !mayBePing
}

// allowedSilence needs mu.
func (w *watch) allowedSilence() time.Duration {
	if !w.isAnswered || w.limits.IsStream {
		return w.limits.Answer
	}
	return transfer.Silence
}

// explain returns the limit that has ended the request, because not every transport reports a context's cause.
func (w *watch) explain(err error) error {
	if cause := w.cause(); errors.Is(cause, context.DeadlineExceeded) {
		return cause
	}
	return err
}

func (w *watch) stop() {
	w.cancel(nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
}

type uploadBody struct {
	io.ReadCloser
	watch *watch
}

func (b uploadBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p[:min(len(p), uploadBytes)])
	w := b.watch
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bytes += int64(n)
	w.moved = time.Now()
	return n, err
}

type answerBody struct {
	io.ReadCloser
	watch *watch
}

func (b answerBody) Read(p []byte) (int, error) {
	w := b.watch
	w.beginRead()
	n, err := b.ReadCloser.Read(p)
	w.endRead(n)
	if err != nil && !errors.Is(err, io.EOF) {
		return n, w.explain(err)
	}
	return n, err
}

func (w *watch) beginRead() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isReading = true
	w.moved = time.Now()
}

func (w *watch) endRead(n int) {
	if n > 0 {
		w.limits.Activity.note(0)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isReading = false
	w.bytes += int64(n)
	if w.limits.IsStream {
		w.waited = 0
	}
}

func (b answerBody) Close() error {
	defer b.watch.stop()
	return b.ReadCloser.Close()
}
