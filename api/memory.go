package api

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
)

const (
	// uncountedBytes is what a request may use without a reservation. The slots bound the sum.
	uncountedBytes = 16 << 10
	// A client is stalled if it has not sent or received transferBytes within stalledAfter.
	transferBytes = httpguard.SlowBytes
	stalledAfter  = httpguard.SlowAfter
)

// heapLimit returns the heap size of the profile or of GOMEMLIMIT. In a program that sets no
// limit, it is half of the memory.
func heapLimit() int64 { return min(defaults.HeapBesideCache(), int64(defaults.Memory()/2)) }

// memoryLimiter bounds the bytes that requests use at a time. Requests get their bytes in the order of
// arrival. One address gets at most a share of the capacity, and a request that needs more than
// that counts as the whole share, so it passes once it is alone. One lookup at a time may exceed both
// limits, because slow readers at two addresses can hold everything else. It is safe for concurrent use.
type memoryLimiter struct {
	capacity, share int64

	mu      sync.Mutex
	used    int64                 // guarded by mu
	usedBy  map[netip.Addr]int64  // guarded by mu
	holders map[*reservation]bool // guarded by mu
	waiting []*reservation        // oldest first; guarded by mu
	beyond  *reservation          // the lookup that may exceed the limits, or nil; guarded by mu
}

func newMemoryLimiter(capacity int64) *memoryLimiter {
	return &memoryLimiter{capacity: capacity, share: capacity / 4 * 3, usedBy: map[netip.Addr]int64{}, holders: map[*reservation]bool{}}
}

// reservation is the part of a memoryLimiter that one request has. Its methods are for the
// request's goroutine, and do nothing on a nil reservation.
type reservation struct {
	limiter  *memoryLimiter
	from     netip.Addr
	wait     time.Duration       // for memory, at most
	transfer *httpguard.Transfer // of the request, or nil

	isLookup bool // it is for a single record, so its response is small; set before it grows

	// The limiter's mu guards these.
	bytes    int64
	wanted   int64         // while it waits
	granted  chan struct{} // closed when it has the wanted bytes
	progress time.Time     // of the transfer to or from the client; zero if there is none
	abort    func()        // makes that transfer fail
	isEnding bool          // abort was called, so the bytes are about to be free
}

// grow makes sure that the request has so many bytes, or returns a problem with status 429. It
// gives back what it has before it waits, so that requests never wait for each other in a circle.
func (r *reservation) grow(ctx context.Context, bytes int64) error {
	if r == nil || bytes <= uncountedBytes {
		return nil
	}
	l := r.limiter
	granted := l.enqueue(r, min(bytes, l.share))
	if granted == nil {
		return nil
	}
	timeout := time.After(r.wait)
	for tick := time.Tick(stalledAfter / 8); ; {
		select {
		case <-granted:
			return nil
		case <-tick:
			l.abortSlowest(r)
			continue
		case <-timeout:
		case <-ctx.Done():
		}
		r.shrink(0)
		p := newProblem(http.StatusTooManyRequests, "too many large requests: they may use %d MiB of the node's memory at a time, "+
			"and those of one address %d MiB; try again", l.capacity>>20, l.share>>20).withCode(codeBusy)
		p.RetryAfter = retryAfter
		return p
	}
}

// shrink gives back all but so many bytes.
func (r *reservation) shrink(bytes int64) {
	if r == nil {
		return
	}
	if bytes <= uncountedBytes {
		bytes = 0
	}
	l := r.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.bytes <= bytes && r.wanted == 0 {
		return
	}
	if r.wanted > 0 {
		r.wanted = 0
		l.waiting = slices.DeleteFunc(l.waiting, func(other *reservation) bool { return other == r })
	}
	l.set(r, min(r.bytes, bytes))
	l.grant()
}

// transferring notes that the request now waits for its client, for transferBytes at most. If that
// stalls while other requests wait for memory, the limiter may call abort, which must not block.
func (r *reservation) transferring(abort func()) {
	if r == nil {
		return
	}
	r.limiter.mu.Lock()
	defer r.limiter.mu.Unlock()
	r.progress = time.Now()
	r.abort = abort
	r.isEnding = false
}

// transferred notes that the request no longer waits for its client.
func (r *reservation) transferred() { r.transferring(nil) }

// enqueue returns nil if r has the bytes now, and otherwise a channel that is closed when it has them.
func (l *memoryLimiter) enqueue(r *reservation, bytes int64) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	r.abort = nil
	if r.bytes >= bytes {
		return nil
	}
	l.set(r, 0)
	r.wanted = bytes
	r.granted = make(chan struct{})
	l.waiting = append(l.waiting, r)
	l.grant()
	if r.wanted == 0 {
		return nil
	}
	return r.granted
}

// grant admits waiting requests in order. Those of an address that has used up its share do not hold
// up the others, and neither do those for which only slow clients can make room. The caller holds mu.
func (l *memoryLimiter) grant() {
	if len(l.waiting) == 0 {
		return
	}
	inTransfer, inTransferBy := l.inTransfer()
	var passed []netip.Addr
	for _, r := range l.waiting {
		awaitsClients := inTransfer+r.wanted > l.capacity || l.exceedsShare(r, inTransferBy[r.from])
		if awaitsClients || slices.Contains(passed, r.from) {
			continue
		}
		if l.exceedsShare(r, l.usedBy[r.from]) {
			passed = append(passed, r.from)
			continue
		}
		if l.used+r.wanted > l.capacity {
			break
		}
		l.set(r, r.wanted)
		r.wanted = 0
		close(r.granted)
	}
	if i := slices.IndexFunc(l.waiting, func(r *reservation) bool { return r.isLookup && r.wanted > 0 }); i >= 0 && l.beyond == nil {
		r := l.waiting[i]
		l.set(r, r.wanted)
		r.wanted = 0
		close(r.granted)
		l.beyond = r
	}
	l.waiting = slices.DeleteFunc(l.waiting, func(r *reservation) bool { return r.wanted == 0 })
}

// exceedsShare reports whether a waiting request does not fit beside so many bytes of its address. Local
// clients have no address and no share, because they may be a proxy for many others.
func (l *memoryLimiter) exceedsShare(r *reservation, beside int64) bool {
	return r.from.IsValid() && beside+r.wanted > l.share
}

// inTransfer returns the bytes of the requests that wait for their clients, in all and by address. The
// caller holds mu.
func (l *memoryLimiter) inTransfer() (all int64, by map[netip.Addr]int64) {
	by = map[netip.Addr]int64{}
	for r := range l.holders {
		if r.abort != nil {
			all += r.bytes
			by[r.from] += r.bytes
		}
	}
	return all, by
}

// set changes the bytes of a reservation. The caller holds mu.
func (l *memoryLimiter) set(r *reservation, bytes int64) {
	l.used += bytes - r.bytes
	l.usedBy[r.from] += bytes - r.bytes
	r.bytes = bytes
	if l.beyond == r && bytes <= transferBytes {
		l.beyond = nil
	}
	if l.usedBy[r.from] == 0 {
		delete(l.usedBy, r.from)
	}
	if bytes == 0 {
		delete(l.holders, r)
	} else {
		l.holders[r] = true
	}
}

// abortSlowest ends as many stalled transfers as a waiting request needs, the slowest first.
func (l *memoryLimiter) abortSlowest(waiter *reservation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.grant() // a transfer may have begun since
	if waiter.wanted == 0 {
		return
	}
	stalled := l.stalled()
	if waiter.from.IsValid() {
		own := slices.DeleteFunc(slices.Clone(stalled), func(r *reservation) bool { return r.from != waiter.from })
		if !abortFor(l.usedBy[waiter.from]+waiter.wanted-l.share, own) {
			return // the memory of other addresses would not help
		}
	}
	abortFor(l.used+waiter.wanted-l.capacity, stalled)
}

// abortFor ends the first transfers of a list until so many bytes are about to be free, and reports
// whether they have that many. The caller holds the limiter's mu.
func abortFor(lacking int64, stalled []*reservation) bool {
	for _, r := range stalled {
		if r.isEnding {
			lacking -= r.bytes
		}
	}
	for _, r := range stalled {
		if lacking > 0 && !r.isEnding {
			r.abort()
			r.isEnding = true
			lacking -= r.bytes
		}
	}
	return lacking <= 0
}

// stalled returns the requests that keep memory for a client that has stalled, the slowest first.
// The caller holds mu.
func (l *memoryLimiter) stalled() (stalled []*reservation) {
	speed := map[*reservation]int64{}
	for r := range l.holders {
		if r.abort == nil || time.Since(r.progress) < stalledAfter {
			continue
		}
		stalled = append(stalled, r)
		speed[r], _ = r.transfer.RecentBytes()
	}
	slices.SortFunc(stalled, func(a, b *reservation) int {
		return cmp.Or(cmp.Compare(speed[a], speed[b]), a.progress.Compare(b.progress))
	})
	return stalled
}

// requestMemory has the reservations of one request. They are separate so that a body, which may
// arrive slowly, does not keep the memory that the node needs to answer others.
type requestMemory struct {
	body *reservation // for its bytes
	work *reservation // to decode them, to read the store, and for the response
}

type memoryKey struct{}

// memoryOf returns the reservations of a request. Both are nil for one that a handler makes
// itself, because that handler has reserved the memory.
func memoryOf(ctx context.Context) requestMemory {
	m, _ := ctx.Value(memoryKey{}).(requestMemory)
	return m
}

// reserve waits until a request may use so many bytes for its work. Handlers call it before they
// decode a body or read from the store, and after any long wait.
func reserve(ctx context.Context, bytes int64) error { return memoryOf(ctx).work.grow(ctx, bytes) }

// reserveForLookup is reserve for a request whose answer is one record, or the few about one document.
func reserveForLookup(ctx context.Context, bytes int64) error {
	if work := memoryOf(ctx).work; work != nil {
		work.isLookup = true
	}
	return reserve(ctx, bytes)
}

func (m requestMemory) release() {
	m.body.shrink(0)
	m.work.shrink(0)
}

// writeInPieces writes to a client, and tells the reservation about the progress.
func writeInPieces(w io.Writer, b []byte, r *reservation, abort func()) (written int, err error) {
	for piece := range slices.Chunk(b, transferBytes) {
		r.transferring(abort)
		n, err := w.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
