package httpguard

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"time"
)

const (
	// maxHeldBody is how much of its body a held request may buffer, although nobody has checked its token yet.
	maxHeldBody = 16 << 10
	// leaveTime is how long net/http gets, after the last byte of a body, to notice that the connection ends there.
	leaveTime = 250 * time.Millisecond
)

var errClientLeft = errors.New("the client has left while the service was starting")

// heldKey is the key of the time for which a request was held, in its context.
type heldKey struct{}

// HeldFor returns how long a Startup has held the request with this context, which counts against its time limit.
func HeldFor(ctx context.Context) time.Duration {
	held, _ := ctx.Value(heldKey{}).(time.Duration)
	return held
}

// heldBody is the body of a held request. It keeps an abandoned request from being carried out.
//
// A starting service holds requests instead of refusing them, because scripts take /livez to mean that they can begin.
//
// net/http ends the context of a request whose client has left, but only once the body has been read. So a small body
// is read while the request waits. The rest of a large one stays in the connection until the service reads it. In
// both cases, the service gets the last byte only if the client was still there a moment after that byte.
type heldBody struct {
	io.Closer
	connection *http.ResponseController
	left       <-chan struct{} // closed when the client has left
	readAhead  chan struct{}   // closed when the fields below are free for the service's goroutine

	source endWatcher
	buffer *bufio.Reader // of source
}

// holdBody begins to read the body of a request. The caller must call stop before its handler returns.
func holdBody(connection *http.ResponseController, r *http.Request) *heldBody {
	b := &heldBody{Closer: r.Body, connection: connection, left: r.Context().Done(), readAhead: make(chan struct{})}
	b.source.body = r.Body
	b.buffer = bufio.NewReaderSize(&b.source, maxHeldBody)
	if r.Header.Get("Expect") != "" { // Reading would ask for the body, which only the service may do.
		close(b.readAhead)
		return b
	}
	go func() {
		defer close(b.readAhead)
		_, _ = b.buffer.Peek(maxHeldBody) // The source repeats its error.
	}()
	return b
}

// isAbandoned reports whether the whole body has arrived, and the client has left since. It may wait for leaveTime.
func (b *heldBody) isAbandoned() bool {
	if b.isPending() {
		return false
	}
	select {
	case <-b.left:
	case <-time.After(time.Until(b.source.ended.Add(leaveTime))):
	}
	return isClosed(b.left)
}

// isPending reports whether a part of the body is still in the connection.
func (b *heldBody) isPending() bool { return b.isReadingAhead() || b.source.ended.IsZero() }

func (b *heldBody) isReadingAhead() bool { return !isClosed(b.readAhead) }

// Read implements io.Reader. It looks one byte ahead, because a decoder may stop before it has seen io.EOF.
func (b *heldBody) Read(p []byte) (int, error) {
	<-b.readAhead
	n, err := b.buffer.Read(p)
	if err == nil {
		_, err = b.buffer.Peek(1)
	}
	if !errors.Is(err, io.EOF) {
		return n, err
	}
	// net/http is watching the connection by now, and a deadline that was meant for the body would end the request.
	_ = b.connection.SetReadDeadline(time.Time{}) // It fails only if the client has left.
	if b.isAbandoned() {
		return 0, errClientLeft
	}
	return n, io.EOF
}

// stop ends the reading ahead, if the client is still sending.
func (b *heldBody) stop() {
	if b.isReadingAhead() {
		_ = b.connection.SetReadDeadline(time.Now()) // It fails only if the client has left.
		<-b.readAhead
	}
}

// endWatcher notes when a body has ended, and repeats the first error.
type endWatcher struct {
	body  io.Reader
	err   error
	ended time.Time
}

func (e *endWatcher) Read(p []byte) (n int, err error) {
	if e.err != nil {
		return 0, e.err
	}
	n, e.err = e.body.Read(p)
	if e.err != nil {
		e.ended = time.Now()
	}
	return n, e.err
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
