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

// Guard collects the unnamed recoveries that the calls of a task meet. It is safe for concurrent use.
type Guard struct {
	mu      sync.Mutex
	unnamed []chain.Hash // guarded by mu
}

// scope is what a context says about recoveries.
type scope struct {
	named []chain.Hash
	guard *Guard // nil if every recovery counts
}

type scopeKey struct{}

// Only returns a context in which a client refuses the answers of a node with other recoveries than these and its own
// trusted ones. For a part of a guarded task, the recoveries that the task has named count as well. Such a part gets a nil
// Guard, so that only the task reports a refusal.
func Only(ctx context.Context, named ...chain.Hash) (context.Context, *Guard) {
	if task, isPart := ctx.Value(scopeKey{}).(scope); isPart {
		return context.WithValue(ctx, scopeKey{}, scope{slices.Concat(task.named, named), task.guard}), nil
	}
	g := new(Guard)
	return context.WithValue(ctx, scopeKey{}, scope{named, g}), g
}

// OnlyTrusted is Only for a writer, which names no recoveries beside those that its client trusts.
func OnlyTrusted(ctx context.Context) context.Context {
	ctx, _ = Only(ctx)
	return ctx
}

// AcceptAll returns a context in which Only has no effect.
func AcceptAll(ctx context.Context) context.Context {
	return context.WithValue(ctx, scopeKey{}, scope{})
}

// Refused returns those of some recoveries that do not count in a context, and tells its Guard of them.
func Refused(ctx context.Context, hashes []chain.Hash) []chain.Hash {
	s, _ := ctx.Value(scopeKey{}).(scope)
	g := s.guard
	if g == nil {
		return nil
	}
	refused := recoveries.Unnamed(hashes, s.named)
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
