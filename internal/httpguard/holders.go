package httpguard

import (
	"context"
	"sync"
	"time"
)

// evictEvery is the time between two attempts of a waiting request to free a slot.
const evictEvery = SlowAfter / 8

// Holders knows which requests hold the slots of some semaphores. A slow transfer may take hours, so while a request
// waits, the slowest of the slow holders loses its slot. The zero value is ready, and safe for concurrent use.
type Holders struct {
	mu  sync.Mutex
	all map[holder]struct{} // guarded by mu
}

type holder struct {
	transfer *Transfer // or nil
	slots    chan struct{}
}

// Take waits for a free slot until a deadline, and reports whether the request of ctx has got one.
// It then has to call Release with a context of the same request.
func (h *Holders) Take(ctx context.Context, deadline time.Time, slots chan struct{}) bool {
	select {
	case slots <- struct{}{}: // the usual case needs no timer
	default:
		if !h.await(ctx, deadline, slots) {
			return false
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.all == nil {
		h.all = map[holder]struct{}{}
	}
	h.all[holder{TransferOf(ctx), slots}] = struct{}{}
	return true
}

// Release frees the slot of a request.
func (h *Holders) Release(ctx context.Context, slots chan struct{}) {
	h.mu.Lock()
	delete(h.all, holder{TransferOf(ctx), slots})
	h.mu.Unlock()
	<-slots
}

// await evicts from a timer, because a request that left the select would lose its place in the queue.
func (h *Holders) await(ctx context.Context, deadline time.Time, slots chan struct{}) bool {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	h.evictLater(ctx, slots)
	select {
	case slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (h *Holders) evictLater(waiting context.Context, slots chan struct{}) {
	time.AfterFunc(evictEvery, func() {
		if waiting.Err() == nil {
			h.evictSlowest(slots)
			h.evictLater(waiting, slots)
		}
	})
}

func (h *Holders) evictSlowest(slots chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var slowest *Transfer
	least := int64(SlowBytes)
	for one := range h.all {
		if one.slots != slots {
			continue
		}
		if bytes, isKnown := one.transfer.RecentBytes(); isKnown && bytes < least {
			slowest = one.transfer
			least = bytes
		}
	}
	if slowest != nil {
		slowest.evict()
	}
}
