package httpguard

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/tcpstat"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

const (
	// WriteSilence is how long a client may take nothing of a response. It is longer than transfer.Silence because
	// a proxy on this machine takes a response in steps of 100 kB or more, even if it passes them on steadily.
	WriteSilence = time.Minute

	// A client is slow if it has not sent or received SlowBytes within SlowAfter. While requests wait for
	// a slot or for memory, the slowest of these clients loses it.
	SlowBytes = 64 << 10
	SlowAfter = 2 * time.Second

	// checkInterval is the time between two looks at a request that waits for its client. Most end before the first.
	checkInterval = 500 * time.Millisecond
	recentChecks  = int(SlowAfter / checkInterval)

	// pieceBytes is the size of a read or write whose progress only its return shows. It takes a second on the slowest link.
	pieceBytes = 4 << 10
)

// direction is that of a read or write.
type direction int

const (
	reading direction = iota
	writing
)

// Transfer applies the rule of package transfer to the body and the response of one request. Only the time in
// which the handler waits for its client counts. It is safe for concurrent use. A nil Transfer has no limits.
type Transfer struct {
	control     http.ResponseController
	conn        net.Conn // nil if the server does not name it
	piece       int      // the most bytes of one read or write
	readSilence time.Duration

	mu         sync.Mutex // guards the following
	timer      *time.Timer
	isChecking bool    // the timer runs
	waits      [2]int  // running operations, by direction
	isOver     [2]bool // the body is read, or an operation has failed
	isReleased bool    // the handler has returned
	isHijacked bool
	bytes      int64
	returned   bool          // an operation has done so since the last check
	silent     time.Duration // since bytes have last moved
	waited     time.Duration

	// These are from the last checks.
	counts       tcpstat.Counts
	checkedBytes int64
	checks       int                 // in a row
	recent       [recentChecks]int64 // the bytes between them
}

type transferKey struct{}

// TransferOf returns the Transfer of a request's context, or nil.
func TransferOf(ctx context.Context) *Transfer {
	t, _ := ctx.Value(transferKey{}).(*Transfer)
	return t
}

// LimitTransfers returns a handler whose requests end if a body is silent for readSilence, if the client takes nothing
// for WriteSilence, or below the floor. Deadlines that the server has set stay in force.
func LimitTransfers(handler http.Handler, readSilence time.Duration) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t := &Transfer{control: *http.NewResponseController(w), piece: pieceBytes, readSilence: readSilence}
		if rc, ok := r.Context().Value(connKey{}).(requestConn); ok {
			t.conn = rc.conn
			if rc.hasCounts() {
				t.piece = SlowBytes
			}
		}
		r = r.WithContext(context.WithValue(r.Context(), transferKey{}, t)) // net/http has to find its own body in the original
		if r.Body == nil || r.Body == http.NoBody {
			t.isOver[reading] = true
		} else {
			r.Body = transferBody{r.Body, t}
		}
		defer t.release()
		handler.ServeHTTP(&transferWriter{w, t}, r)
	})
}

// Writer returns w under the rule, for bytes that reach the client by another way than the ResponseWriter.
func (t *Transfer) Writer(w io.Writer) io.Writer {
	if t == nil {
		return w
	}
	return pieceWriter{w, t}
}

// Send runs a function that sends a number of bytes, or flushes earlier ones, under the rule.
func (t *Transfer) Send(bytes int, send func() error) error {
	if t == nil {
		return send()
	}
	t.begin(writing)
	err := send()
	t.end(writing, bytes, err)
	return err
}

// RecentBytes returns how many bytes have moved within SlowAfter. It returns false unless the
// request waits for its client, and has done that for so long.
func (t *Transfer) RecentBytes() (bytes int64, isKnown bool) {
	if t == nil {
		return 0, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.recent {
		bytes += n
	}
	return bytes, t.checks >= recentChecks && t.isWaiting()
}

// EndWritesWithin makes the writes of the handler fail that have not ended after a time. It does not block.
func (t *Transfer) EndWritesWithin(limit time.Duration) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.isReleased && !t.isOver[writing] {
		_ = t.control.SetWriteDeadline(time.Now().Add(limit)) // Not every writer has deadlines.
	}
}

// evict makes the reads and writes fail that wait for the client. It does not block.
func (t *Transfer) evict() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.abort()
}

// abort needs mu. After a failed read, the client can still get an answer.
func (t *Transfer) abort() {
	if t.isReleased || !t.isWaiting() {
		return
	}
	past := time.Unix(1, 0)
	t.checks = 0
	t.isOver[reading] = true
	_ = t.control.SetReadDeadline(past) // The first write also reads the rest of the body. Not every writer has deadlines.
	if t.waits[writing] > 0 {
		t.isOver[writing] = true
		_ = t.control.SetWriteDeadline(past)
	}
}

// isWaiting needs mu.
func (t *Transfer) isWaiting() bool { return t.waits != [2]int{} }

func (t *Transfer) begin(d direction) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waits[d]++
	if t.isChecking || t.isReleased {
		return
	}
	t.isChecking = true
	if t.timer == nil {
		t.timer = time.AfterFunc(checkInterval, t.check)
	} else {
		t.timer.Reset(checkInterval)
	}
}

func (t *Transfer) end(d direction, n int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.waits[d]--
	t.bytes += int64(n)
	t.returned = true
	if err != nil {
		t.isOver[d] = true
	}
}

// check counts intervals instead of reading the clock, so a pause of this process is not blamed on the client.
func (t *Transfer) check() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.isReleased || !t.isWaiting() {
		t.isChecking = false
		t.checks = 0
		return
	}
	counts, hasCounts := tcpstat.Of(t.conn)
	moved := t.bytes - t.checkedBytes
	if hasCounts {
		moved = counts.Received - t.counts.Received + counts.Acknowledged - t.counts.Acknowledged
	}
	t.recent[t.checks%recentChecks] = moved
	if t.checks == 0 { // Buffers have taken the first bytes, which says nothing about the client.
		t.recent[0] = 0
	}
	t.silent += checkInterval
	if t.returned || t.checks == 0 || t.hasAdvanced(counts) {
		t.silent = 0
	}
	t.waited += checkInterval
	t.checks++
	t.counts = counts
	t.checkedBytes = t.bytes
	t.returned = false

	if t.silent >= t.allowedSilence() || t.waited > transfer.Allowance(t.bytes) {
		t.abort()
	}
	t.timer.Reset(checkInterval)
}

// hasAdvanced reports whether the kernel has moved bytes for which an operation waits. The caller holds mu.
func (t *Transfer) hasAdvanced(counts tcpstat.Counts) bool {
	return !t.isOver[reading] && counts.HasReceivedSince(t.counts) || counts.HasSentSince(t.counts)
}

// allowedSilence needs mu.
func (t *Transfer) allowedSilence() time.Duration {
	if t.waits[writing] > 0 {
		return WriteSilence
	}
	return t.readSilence
}

// release limits what net/http does after the handler: it discards the rest of the body, and flushes its buffer.
func (t *Transfer) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.isReleased = true
	if t.timer != nil {
		t.timer.Stop()
	}
	if t.isHijacked {
		return
	}
	now := time.Now()
	if !t.isOver[reading] {
		_ = t.control.SetReadDeadline(now.Add(t.readSilence)) // not every writer has deadlines
	}
	if !t.isOver[writing] {
		_ = t.control.SetWriteDeadline(now.Add(transfer.Allowance(t.bytes) - t.waited + t.readSilence))
	}
}
