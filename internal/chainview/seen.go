package chainview

import (
	"context"
	"slices"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Seen collects the recoveries on which the answers to some calls depend. A result combines several answers, which may
// come from different nodes, so the recoveries of the last one are not enough. It is safe for concurrent use.
type Seen struct {
	outer *Seen // of the context from which this one was derived, or nil

	mu     sync.Mutex
	hashes []chain.Hash // guarded by mu
}

type seenKey struct{}

// WatchRecoveries returns a context for calls, and what collects their recoveries. It changes nothing about the calls.
func WatchRecoveries(ctx context.Context) (context.Context, *Seen) {
	outer, _ := ctx.Value(seenKey{}).(*Seen)
	s := &Seen{outer: outer}
	return context.WithValue(ctx, seenKey{}, s), s
}

// NoteRecoveries tells all who watch a context that an answer depends on recoveries.
func NoteRecoveries(ctx context.Context, hashes []chain.Hash) {
	for s, _ := ctx.Value(seenKey{}).(*Seen); s != nil; s = s.outer {
		s.add(hashes)
	}
}

func (s *Seen) add(hashes []chain.Hash) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, hash := range hashes {
		if !slices.Contains(s.hashes, hash) {
			s.hashes = append(s.hashes, hash)
		}
	}
}

// IsOutermost reports whether nobody else watches the calls. Only that watcher reports the recoveries, so that a
// result which quotes others says it once.
func (s *Seen) IsOutermost() bool { return s.outer == nil }

// Hashes returns each recovery once, in the order in which the answers have shown them.
func (s *Seen) Hashes() []chain.Hash {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.hashes)
}
