package nodekey

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// probe is not the form of anything else that a node signs: it is no JSON, and no hash of 32 bytes.
	probe = "lp2pnode checks its signer"
	// A signer that works is probed after probeIdle without a signature.
	probeIdle = 30 * time.Second

	// An agent that has the key and does not sign may have asked a person, who has cancelled or is away.
	// The pause before the next request doubles from firstRefusalPause to maxRefusalPause.
	firstRefusalPause = time.Second
	maxRefusalPause   = time.Minute
	// probeFailing is the time between two looks at the keys of a failing agent. It is also the first pause
	// of any other signer. Only a signature shows that such a one is back, so its pause ends at maxBlindPause.
	probeFailing  = 250 * time.Millisecond
	maxBlindPause = 2 * time.Second
)

// agent is a signer that can tell whether it has its key, without disturbing a person.
type agent interface {
	CheckListed(ctx context.Context) error
}

// pause returns how long the signer is left alone after so many failures in a row.
func (q *queue) pause(failures int) time.Duration {
	doublings := min(max(failures-1, 0), 8)
	if _, ok := q.signer.(agent); ok {
		return min(firstRefusalPause<<doublings, maxRefusalPause)
	}
	return min(probeFailing<<doublings, maxBlindPause)
}

func (q *queue) watch(ctx context.Context, changed func(error)) {
	q.update(func(h *health) { h.watched = ctx.Done() })
	defer q.update(func(h *health) { h.watched = nil })
	failing := false
	for ctx.Err() == nil {
		h := q.state()
		if failing != (h.err != nil) {
			failing = !failing
			changed(h.err)
		}
		idle := time.Until(h.answered.Add(probeIdle))
		if failing {
			q.awaitRetry(ctx)
		} else if idle > 0 {
			select {
			case <-ctx.Done():
			case <-q.failed:
			case <-time.After(idle):
			}
			continue
		}
		if take(ctx, q.turn) == nil {
			_, _ = q.call(ctx, []byte(probe), false) // the state has the result
		}
	}
}

// awaitRetry waits until a failing signer may be asked again. An agent that has been away or without the
// key is asked as soon as it lists the key.
func (q *queue) awaitRetry(ctx context.Context) {
	a, ok := q.signer.(agent)
	if !ok {
		waits.Sleep(ctx, time.Until(q.state().retry))
		return
	}
	for waits.Sleep(ctx, probeFailing) {
		listing, cancel := context.WithTimeout(ctx, timeout)
		err := a.CheckListed(listing)
		isSilent := err != nil && listing.Err() != nil
		cancel()
		switch {
		case isSilent: // Its dialogue may still be open, so the pause has not begun.
			q.update(func(h *health) { h.retry = time.Now().Add(q.pause(h.failures)) })
		case err != nil:
			q.update(func(h *health) {
				h.err = q.cannotSign(err)
				h.failures = 0
				h.retry = time.Time{}
			})
			if time.Since(q.state().answered) >= maxRefusalPause {
				return // An agent may sign with a key that it does not list.
			}
		case !time.Now().Before(q.state().retry):
			return
		}
	}
}
