package apitransport

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// Activity is when the bytes of some requests have last moved. The zero value is ready for use.
type Activity struct {
	moved  atomic.Pointer[time.Time]
	parent *Activity // of an enclosing WithTimeout, or nil
}

// note says that bytes have moved, and that they count as moving for a further time. It does nothing on nil.
func (a *Activity) note(further time.Duration) {
	for ; a != nil; a = a.parent {
		if a.leftOf(0) <= further {
			a.moved.Store(new(time.Now().Add(further)))
		}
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

// WithTimeout is context.WithTimeout with a time that begins again whenever bytes move.
func (a *Activity) WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	var timer atomic.Pointer[time.Timer]
	var check func()
	check = func() {
		if left := a.leftOf(d); left > 0 && ctx.Err() == nil {
			timer.Store(time.AfterFunc(left, check))
			return
		}
		cancel(errSilent)
	}
	timer.Store(time.AfterFunc(d, check))
	return timeoutContext{parent, ctx}, func() {
		cancel(nil)
		timer.Load().Stop()
	}
}

// timeoutContext reports a timeout as context.DeadlineExceeded, which callers retry, and not as context.Canceled.
// It takes its values from the parent, or derived contexts would bypass its Err.
type timeoutContext struct {
	context.Context
	ending context.Context
}

func (c timeoutContext) Done() <-chan struct{} { return c.ending.Done() }

func (c timeoutContext) Err() error {
	err := c.ending.Err()
	if err != nil && errors.Is(context.Cause(c.ending), errSilent) {
		return context.DeadlineExceeded
	}
	return err
}

// AfterFunc saves each derived context a goroutine.
func (c timeoutContext) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(c.ending, f) }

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
