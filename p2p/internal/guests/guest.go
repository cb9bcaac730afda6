package guests

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// idleAfter is how long after its arrival or its last message a guest that reads no blocks counts as idle.
	idleAfter = 10 * time.Second
	// helloTime is how long after a guest's arrival its subscription counts from that arrival. Its library has sent
	// the subscription before, and the program may already see the node in the topic.
	helloTime = time.Second
)

// Guest is a connected program. It is safe for concurrent use.
type Guest struct {
	service *Service
	id      peer.ID
	out     network.Stream // owned by Run

	arrived    time.Time
	arrivedAt  chain.Cursor // the tip at that time
	bytes      *rate.Limiter
	entries    *rate.Limiter
	dropLines  *rate.Limiter // keeps one guest from using up the lines that the log has for all
	subscribed chan struct{} // holds a value after a change of the subscriptions
	closed     chan struct{}
	closing    sync.Once

	mu         sync.Mutex
	subscribes [len(topics)]bool // guarded by mu
	position   chain.Cursor      // guarded by mu; the block after which the guest goes on, if it reads blocks
	published  time.Time         // guarded by mu; of its last message
	in         network.Stream    // guarded by mu; the last stream that it has opened, or nil
}

// Open opens a stream to a connected peer, which fails if that speaks neither GossipSub nor FloodSub. The caller then
// calls Run, or else Discard.
func (s *Service) Open(ctx context.Context, id peer.ID) (*Guest, error) {
	g := &Guest{
		service: s, id: id, arrived: time.Now(), arrivedAt: tipOf(s.cfg.Ledger),
		bytes:      rate.NewLimiter(bytesPerSecond, 2*s.cfg.MaxMessage),
		entries:    rate.NewLimiter(entriesPerSecond, entryBurst),
		dropLines:  rate.NewLimiter(rate.Every(time.Minute), 3),
		subscribed: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	if err := g.openStream(ctx); err != nil {
		return nil, err
	}
	return g, nil
}

// Discard ends the stream of a guest that does not run.
func (g *Guest) Discard() { _ = g.out.Reset() }

// Close makes Run and Read end their streams and return. It does not block, and may be repeated.
func (g *Guest) Close() { g.closing.Do(func() { close(g.closed) }) }

// untilClosed returns a context that also ends at Close.
func (g *Guest) untilClosed(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	go func() {
		defer cancel()
		select {
		case <-g.closed:
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// IsIdle reports whether the guest reads no blocks, and has neither arrived nor published within the last seconds.
func (g *Guest) IsIdle() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.readsBlocks() && time.Since(g.arrived) >= idleAfter && time.Since(g.published) >= idleAfter
}

// readsBlocks reports whether the guest subscribes to the topic blocks. The caller holds mu.
func (g *Guest) readsBlocks() bool { return g.subscribes[slices.Index(topics[:], topicBlocks)] }

// setSubscription begins or ends the subscription to the topic with an index.
func (g *Guest) setSubscription(topic int, subscribes bool) {
	start := g.arrivedAt
	if time.Since(g.arrived) > helloTime {
		start = tipOf(g.service.cfg.Ledger)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.readsBlocks() { // A library repeats its subscriptions on each new stream, which must not skip blocks.
		g.position = start
	}
	g.subscribes[topic] = subscribes
	select {
	case g.subscribed <- struct{}{}:
	default:
	}
}
