package guests

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/time/rate"
)

// The node reads more slowly from a guest that exceeds these rates. No library waits for that, so the log says it.
const (
	bytesPerSecond   = 1 << 20
	entriesPerSecond = 2000 // An RPC counts for each of its entries, and at least once.
	entryBurst       = 4000
	idsPerEntry      = 8 // of an IHAVE
	echoDiscount     = 8 // An echo is skipped without being held in memory, and so counts for a part of its size.
)

// All guests share these.
const (
	maxChecks     = 2           // messages that are checked at a time
	sharedBuffers = 4           // for fields of an RPC above ownBuffer
	ownBuffer     = 128 << 10   // bytes that each guest may hold without a shared buffer
	readTimeout   = time.Minute // for filling a shared buffer
	noticedWait   = time.Second // for a check or a shared buffer, after which the log reports it
)

var tooFastReason = fmt.Sprintf("it sends more than %d messages or %d MiB a second, so its library may drop some", entriesPerSecond, bytesPerSecond>>20)

const crowdedReason = "its message waits for those of other guests, so its library may drop some"

// pay takes tokens from one of the guest's limits, and waits for them if necessary. It fails only if ctx ends.
func (g *Guest) pay(ctx context.Context, limit *rate.Limiter, tokens int) error {
	for tokens > 0 {
		part := min(tokens, limit.Burst())
		tokens -= part
		if limit.AllowN(time.Now(), part) {
			continue
		}
		g.logSlow(tooFastReason)
		if err := limit.WaitN(ctx, part); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// acquire puts a value into a semaphore that all guests share. It fails only if ctx ends.
func (g *Guest) acquire(ctx context.Context, semaphore chan<- struct{}) error {
	defer time.AfterFunc(noticedWait, func() { g.logSlow(crowdedReason) }).Stop()
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// logSlow logs that the node reads less than the guest sends, at most once a minute.
func (g *Guest) logSlow(reason string) {
	if g.slowLines.Allow() {
		g.service.Log.slowdowns.write(true, "guest slowed down", []any{"guest", g.id, "reason", reason})
	}
}
