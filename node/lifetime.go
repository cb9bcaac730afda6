package node

import (
	"context"
	"sync"
)

// lifetime lets Close end a Run that is still going.
type lifetime struct {
	mu      sync.Mutex
	cancels []context.CancelFunc // guarded by mu
	ended   bool                 // guarded by mu
	running sync.WaitGroup
}

// begin returns a context that end cancels. The caller then calls done when it has stopped. After end,
// ok is false.
func (l *lifetime) begin(ctx context.Context) (_ context.Context, done func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended {
		return nil, nil, false
	}
	ctx, cancel := context.WithCancel(ctx)
	l.cancels = append(l.cancels, cancel)
	l.running.Add(1)
	return ctx, func() {
		cancel()
		l.running.Done()
	}, true
}

// end cancels what has begun, and waits for it.
func (l *lifetime) end() {
	l.mu.Lock()
	l.ended = true
	for _, cancel := range l.cancels {
		cancel()
	}
	l.mu.Unlock()
	l.running.Wait()
}
