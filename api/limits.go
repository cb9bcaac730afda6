package api

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// How many requests the node answers at a time. Each kind has slots of its own, so that none
// blocks the others.
const (
	maxRequests       = 64 // as many again for receipts, and for those that are expected
	maxWrites         = 32 // requests with a body; as many again with a large one
	minStreams        = 256
	maxStreams        = 1024
	maxProbes         = 16 // health checks and metrics
	addrShare         = 4  // one address gets a quarter of the slots
	maxQueueing       = 5 * time.Second
	maxSubmitQueueing = time.Second // clients that submit transactions hear of an overload sooner
	maxSmallBody      = 64 << 10    // bytes
)

// codeBusy is the code of a problem by which a limiter refuses a request.
const codeBusy = "busy"

// limits has one limiter for each kind of request, and those for the memory that all kinds share.
type limits struct {
	reads, receipts, expected, writes, uploads, streams, probes *limiter

	bodies, work *memoryLimiter // see requestMemory
	compressing  chan struct{}  // holds one for each response that is being compressed
	connections  int
}

// streamLimit returns how many event streams fit beside the other requests into a number of connections.
func streamLimit(connections int) int { return min(max(connections/3*2, minStreams), maxStreams) }

// defaultLimits returns the limits for this machine.
func defaultLimits() limits {
	return newLimits(streamLimit(min(defaults.APIMemory(heapLimit(), defaults.Memory()).Connections, httpguard.ConnectionLimit())))
}

func newLimits(streams int) limits {
	sizes := defaults.APIMemory(heapLimit(), defaults.Memory())
	l := limits{
		reads: newLimiter(maxRequests), receipts: newLimiter(maxRequests), expected: newLimiter(maxRequests),
		writes: newLimiter(maxWrites), uploads: newLimiter(maxWrites), streams: newLimiter(streams), probes: newLimiter(maxProbes),
		bodies: newMemoryLimiter(sizes.Bodies), work: newMemoryLimiter(sizes.Work),
		compressing: make(chan struct{}, sizes.Compressors), connections: sizes.Connections,
	}
	l.streams.endsOldest = true
	return l
}

// of returns the limiter of a request. Clients may send a body slowly, so a small body is read
// here, before the request takes a slot.
func (l *limits) of(r *http.Request) (*limiter, error) {
	switch r.URL.Path {
	case eventsPath:
		return l.streams, nil
	case livePath, readyPath, metricsPath:
		return l.probes, nil
	}
	if isRead(r) && strings.HasSuffix(r.URL.Path, "/receipt") { // they may wait for a certificate
		if r.URL.Query().Has("expect") { // every writer may have one, so they must not hold up the readers of receipts
			return l.expected, nil
		}
		return l.receipts, nil
	}
	if isRead(r) {
		return l.reads, nil
	}
	start, err := io.ReadAll(io.LimitReader(r.Body, maxSmallBody+1))
	if err != nil {
		return nil, err
	}
	r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(start), r.Body)) // net/http closes the original
	if len(start) > maxSmallBody {
		return l.uploads, nil
	}
	return l.writes, nil
}

// queueing returns how long a request waits for a slot, and its status if it gets none.
func queueing(r *http.Request) (wait time.Duration, status int) {
	if !isRead(r) && strings.HasPrefix(r.URL.Path, submitPath) {
		return maxSubmitQueueing, http.StatusTooManyRequests
	}
	return maxQueueing, http.StatusServiceUnavailable
}

// memoryFor returns the empty reservations of a request, which waits for memory for a time.
func (l *limits) memoryFor(r *http.Request, wait time.Duration) requestMemory {
	from := remoteAddr(r)
	transfer := httpguard.TransferOf(r.Context())
	return requestMemory{
		body: &reservation{limiter: l.bodies, from: from, wait: wait, transfer: transfer},
		work: &reservation{limiter: l.work, from: from, wait: wait, transfer: transfer},
	}
}

// drain waits until all requests have ended, and admits no others.
func (l *limits) drain() {
	for _, limiter := range []*limiter{l.reads, l.receipts, l.expected, l.writes, l.uploads, l.streams, l.probes} {
		for range cap(limiter.slots) {
			limiter.slots <- struct{}{}
		}
	}
}

// limiter bounds the requests that are answered at a time, in all and for each address.
type limiter struct {
	slots   chan struct{}
	addrs   lru.Cache[netip.Addr, chan struct{}] // slots of the latest addresses
	holders httpguard.Holders                    // of both kinds of slots
	// endsOldest frees a slot for a request by ending the oldest one of the address that has
	// the most. So no address can shut out others from a stream that clients can resume.
	endsOldest bool

	mu   sync.Mutex
	open []*openRequest // oldest first; guarded by mu
}

type openRequest struct {
	from   netip.Addr
	cancel context.CancelFunc
}

func newLimiter(slots int) *limiter {
	addrs, _ := lru.New[netip.Addr, chan struct{}](1024) // the size is valid
	return &limiter{slots: make(chan struct{}, slots), addrs: addrs}
}

// acquire waits for a slot for a request from an address, at most for a time. The request
// must use the returned context and call release when it ends.
func (l *limiter) acquire(ctx context.Context, from netip.Addr, wait time.Duration) (_ context.Context, release func(), ok bool) {
	deadline := time.Now().Add(wait)
	share := l.share(from)
	if !l.holders.Take(ctx, deadline, share) {
		return nil, nil, false
	}
	if l.endsOldest && len(l.slots) == cap(l.slots) {
		l.endOldest()
	}
	if !l.holders.Take(ctx, deadline, l.slots) {
		l.holders.Release(ctx, share)
		return nil, nil, false
	}
	releaseSlots := func() {
		l.holders.Release(ctx, l.slots)
		l.holders.Release(ctx, share)
	}
	if !l.endsOldest {
		return ctx, releaseSlots, true
	}
	stream, end := context.WithCancel(ctx)
	request := &openRequest{from, end}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open = append(l.open, request)
	return stream, func() {
		end()
		l.mu.Lock()
		l.open = slices.DeleteFunc(l.open, func(o *openRequest) bool { return o == request })
		l.mu.Unlock()
		releaseSlots()
	}, true
}

// share returns the slots of an address. The zero address has no limit of its own.
func (l *limiter) share(from netip.Addr) chan struct{} {
	if !from.IsValid() || l.endsOldest { // the address may be that of a proxy
		return make(chan struct{}, 1)
	}
	if share, ok := l.addrs.Get(from); ok {
		return share
	}
	share := make(chan struct{}, max(1, cap(l.slots)/addrShare))
	if other, ok, _ := l.addrs.PeekOrAdd(from, share); ok {
		return other
	}
	return share
}

// endOldest ends the oldest request of the address that has the most.
func (l *limiter) endOldest() {
	l.mu.Lock()
	defer l.mu.Unlock()
	count, most := map[netip.Addr]int{}, 0
	for _, o := range l.open {
		count[o.from]++
		most = max(most, count[o.from])
	}
	if i := slices.IndexFunc(l.open, func(o *openRequest) bool { return count[o.from] == most }); i >= 0 {
		l.open[i].cancel()
		l.open = slices.Delete(l.open, i, i+1)
	}
}

// remoteAddr returns the address that a request counts for. Requests from this machine have no
// address: they may come from a proxy that calls for many clients.
func remoteAddr(r *http.Request) netip.Addr {
	if httpguard.ByLoopback(r) {
		return netip.Addr{}
	}
	return httpguard.ClientAddr(r.RemoteAddr)
}
