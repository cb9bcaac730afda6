package miner

import (
	"context"
	"errors"
)

// runKey is the key under which the context of a template has that of Miner.Run.
type runKey struct{}

// untilRenewal returns the context in which a miner seals one template. It ends with run, or when the template is due
// for renewal. A context that has passed its deadline cannot show a later stop, so it carries run for withoutRenewal.
func untilRenewal(run context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithValue(run, runKey{}, run), renewAfter)
}

// withoutRenewal returns a context that ends with ctx, except at the deadline of untilRenewal. After that deadline, it
// still ends when the miner stops.
func withoutRenewal(ctx context.Context) (context.Context, context.CancelFunc) {
	run, isOfMiner := ctx.Value(runKey{}).(context.Context)
	if !isOfMiner {
		return context.WithCancel(ctx)
	}
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	releaseRun := context.AfterFunc(run, cancel)
	releaseTemplate := context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) {
			cancel()
		}
	})
	return longer, func() {
		releaseRun()
		releaseTemplate()
		cancel()
	}
}
