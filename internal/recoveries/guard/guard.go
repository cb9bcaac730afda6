// Package guard names the recoveries that count for the calls of one task, such as a verdict or a payment. It does so in a
// context, because the same client may also serve reads that accept any recovery.
package guard

import (
	"context"
	"slices"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
)

// Guard has the named recoveries of a task, and collects the others that its calls meet. It is safe for concurrent use.
type Guard struct {
	named      []chain.Hash
	acceptsAll bool

	mu      sync.Mutex
	unnamed []chain.Hash // guarded by mu
}

type guardKey struct{}

// Only returns a context in which a client refuses the answers of a node with other recoveries than these and its own
// trusted ones. A part of a guarded task keeps the context, and gets a nil Guard, so that the task reports each refusal once.
func Only(ctx context.Context, named ...chain.Hash) (context.Context, *Guard) {
	if guardOf(ctx) != nil {
		return ctx, nil
	}
	g := &Guard{named: named}
	return context.WithValue(ctx, guardKey{}, g), g
}

// OnlyTrusted is Only for a writer, which names no recoveries beside those that its client trusts.
func OnlyTrusted(ctx context.Context) context.Context {
	ctx, _ = Only(ctx)
	return ctx
}

// AcceptAll returns a context in which Only has no effect.
func AcceptAll(ctx context.Context) context.Context {
	return context.WithValue(ctx, guardKey{}, &Guard{acceptsAll: true})
}

func guardOf(ctx context.Context) *Guard {
	g, _ := ctx.Value(guardKey{}).(*Guard)
	return g
}

// Refused returns those of some recoveries that do not count in a context, and tells its Guard of them.
func Refused(ctx context.Context, hashes []chain.Hash) []chain.Hash {
	g := guardOf(ctx)
	if g == nil || g.acceptsAll {
		return nil
	}
	refused := recoveries.Unnamed(hashes, g.named)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.unnamed = append(g.unnamed, recoveries.Unnamed(refused, g.unnamed)...)
	return refused
}

// Unnamed returns each refused recovery once, in the order in which the calls have met them. A nil Guard has none.
func (g *Guard) Unnamed() []chain.Hash {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.unnamed)
}
