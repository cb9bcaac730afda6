package chainview

import (
	"context"
	"net/http"
	"sync/atomic"
)

// RefusedHeader is "yes" in the state of a transaction that no further attempt can bring into the chain. Otherwise it is
// absent.
const RefusedHeader = "Lp2p-Refused"

type refusedKey struct{}

// WatchRefusal returns a context for calls, and a function that reports whether one of their answers has had RefusedHeader.
func WatchRefusal(ctx context.Context) (_ context.Context, isRefused func() bool) {
	seen := new(atomic.Bool)
	return context.WithValue(ctx, refusedKey{}, seen), seen.Load
}

// NoteRefusal passes the headers of an answer to whoever watches a context.
func NoteRefusal(ctx context.Context, h http.Header) {
	if seen, isWatched := ctx.Value(refusedKey{}).(*atomic.Bool); isWatched && h.Get(RefusedHeader) == "yes" {
		seen.Store(true)
	}
}
