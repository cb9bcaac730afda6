// Package sendhook lets a caller of client.Sender keep its own journal of what is signed. The hook
// travels in the context of a call of Send with one record, so that it is no part of the Go API.
package sendhook

import (
	"context"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Hook is the part of one record in a Journal.
type Hook struct {
	Journal Journal
	Request chain.Hash // names the record in the journal
	// Earlier, if not nil, is the record as it was last signed. The Sender continues it, and signs
	// again only after a settled block has given its nonce to another transaction.
	Earlier *chain.Transaction
	// Quiet is how long the call reports no progress, which would wake it in every round.
	Quiet time.Duration
}

// Journal keeps signed transactions.
type Journal interface {
	// Signed gets a batch before it leaves the machine. After an error, none of it does.
	Signed([]Signed) error
}

// Signed is a transaction that replaces all earlier ones of a request.
type Signed struct {
	Request     chain.Hash
	Transaction *chain.Transaction
}

type key struct{}

// With returns a context that has a hook.
func With(ctx context.Context, h *Hook) context.Context { return context.WithValue(ctx, key{}, h) }

// From returns the hook of a context, or nil.
func From(ctx context.Context) *Hook {
	h, _ := ctx.Value(key{}).(*Hook)
	return h
}
