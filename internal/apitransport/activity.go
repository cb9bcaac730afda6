package apitransport

import (
	"context"
	"sync/atomic"
	"time"
)

// Activity is when the bytes of some requests have last moved. The zero value is ready for use.
type Activity struct {
	moved  atomic.Pointer[time.Time]
	parent *Activity // of an enclosing WithTimeout, or nil
}

// note does nothing on a nil Activity.
func (a *Activity) note() {
	for ; a != nil; a = a.parent {
		a.moved.Store(new(time.Now()))
	}
}

// HasMovedWithin reports whether bytes have moved lately.
func (a *Activity) HasMovedWithin(d time.Duration) bool { return a.leftOf(d) > 0 }

// leftOf returns how much is left of a time that began with the last movement.
func (a *Activity) leftOf(d time.Duration) time.Duration {
	if moved := a.moved.Load(); moved != nil {
		return d - time.Since(*moved)
	}
	return 0
}

// WithTimeout returns a context that ends after a time, which begins again whenever bytes move. Its cause
// is then context.DeadlineExceeded, which is also what Do returns.
func (a *Activity) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	var timer atomic.Pointer[time.Timer]
	var check func()
	check = func() {
		if left := a.leftOf(d); left > 0 && ctx.Err() == nil {
			timer.Store(time.AfterFunc(left, check))
			return
		}
		cancel(context.DeadlineExceeded)
	}
	timer.Store(time.AfterFunc(d, check))
	return ctx, func() {
		cancel(nil)
		timer.Load().Stop()
	}
}

type activityKey struct{}

// WithTimeout limits a job that makes requests and may wait between them. The time begins again while one of these
// is in the middle of a slow transfer. Quick answers and streams do not count, so a job that polls still ends.
func WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	a := &Activity{parent: activityOf(ctx)}
	return a.WithTimeout(context.WithValue(ctx, activityKey{}, a), d)
}

// activityOf returns nil unless a context comes from WithTimeout.
func activityOf(ctx context.Context) *Activity {
	a, _ := ctx.Value(activityKey{}).(*Activity)
	return a
}
