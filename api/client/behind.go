package client

import (
	"context"
	"net/http"
	"sync"
	"time"
)

// Before a node answers that a transaction, a block or a position does not exist, it confirms that it
// is up to date. If it is not, the response has these headers.
const (
	// BehindCodeHeader has the same codes as [RecordPage.BehindCode].
	BehindCodeHeader = "Lp2p-Behind-Code"
	// BehindHeader has the reason for people.
	BehindHeader = "Lp2p-Behind"
)

// ConfirmHeader is a header of a request. With the value "no", the node answers at once from what it
// has, and does not say whether it is behind. Use it to poll for a transaction that you have just sent.
const ConfirmHeader = "Lp2p-Confirm"

// rememberedUnreachable is the code of a node that only misses peers that it remembers. Waiting is
// unlikely to help, because those may have left for good.
const rememberedUnreachable = "remembered_unreachable"

// Lag returns Behind if waiting is likely to help, like [RecordPage.Lag].
func (s *TxStatus) Lag() string {
	if s.BehindCode == rememberedUnreachable {
		return ""
	}
	return s.Behind
}

// lookupMode says how the requests of a context deal with a node that lacks what they ask for.
type lookupMode struct {
	unconfirmed bool             // they send ConfirmHeader
	deadline    func() time.Time // until which they are repeated while the node is behind, or nil
}

type lookupModeKey struct{}

func lookupModeOf(ctx context.Context) lookupMode {
	mode, _ := ctx.Value(lookupModeKey{}).(lookupMode)
	return mode
}

// WaitWhileBehind returns a context whose calls ask again while the node lacks a transaction, a block
// or a record and says that it may catch up soon. The limit counts from the first such answer, for all
// calls together. After that, they return the node's answer, which has a BehindCode unless it is a slice.
func WaitWhileBehind(ctx context.Context, limit time.Duration) context.Context {
	deadline := sync.OnceValue(func() time.Time { return time.Now().Add(limit) })
	return context.WithValue(ctx, lookupModeKey{}, lookupMode{deadline: deadline})
}

// unconfirmed returns a context for lookups that expect to find nothing, and conclude nothing from
// that. They are on the way to a receipt, so they must not wait for the validators.
func unconfirmed(ctx context.Context) context.Context {
	return context.WithValue(ctx, lookupModeKey{}, lookupMode{unconfirmed: true})
}

func setLookupMode(req *http.Request) {
	if lookupModeOf(req.Context()).unconfirmed {
		req.Header.Set(ConfirmHeader, "no")
	}
}

// lagPause returns the pause that a node which is behind asks for with a denial, or 0.
func lagPause(h http.Header) time.Duration {
	if h.Get(BehindCodeHeader) == "" {
		return 0
	}
	return retryAfter(h)
}

// waitsFor reports whether the calls of a context have time for a pause that lagPause has returned.
func waitsFor(ctx context.Context, pause time.Duration) bool {
	deadline := lookupModeOf(ctx).deadline
	return pause > 0 && deadline != nil && pause <= time.Until(deadline())
}
