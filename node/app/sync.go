package app

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// syncInterval is how often Sync asks a node that is not ready.
const syncInterval = 100 * time.Millisecond

// Sync waits until the node is synced, and this instance has applied all that is final there at
// that moment. Before that, reads may show an old or empty state.
//
// Sync also waits while the node is offline, is behind the state, has none of the peers that it
// needs, or is cut off from a quorum of the validators. So it does while the node has seen a conflict,
// has lost final blocks or has paused its writes. It fails if ctx ends or the application stops.
func (a *App) Sync(ctx context.Context) error {
	asking, cancel := a.untilStopped(ctx)
	defer cancel()
	final, ok := a.awaitReadyNode(asking)
	if !ok {
		return a.explain(ctx, chain.Hash{}, context.Cause(asking))
	}
	if err := a.Wait(ctx, func(v View) bool { return v.Height() >= final }); err != nil {
		return a.explain(ctx, chain.Hash{}, err)
	}
	a.hasSynced.Store(true)
	return nil
}

// awaitReadyNode returns the final height of the node once that is not old, or false if ctx ends.
func (a *App) awaitReadyNode(ctx context.Context) (final uint64, ok bool) {
	for ctx.Err() == nil {
		applied := a.db.highest()
		if s, err := a.node.Status(ctx); err == nil && a.notReady(s, applied) == "" {
			return s.Final.Height, true
		}
		waits.Sleep(ctx, min(a.poll, syncInterval))
	}
	return 0, false
}

// notReady says why the final block of a node may be old, or returns "". applied is the height
// that the state had before the node gave its status.
func (a *App) notReady(s *client.Status, applied uint64) string {
	switch {
	case s.Genesis != a.rules.Genesis().Hash || s.Final == nil:
		return errOtherChain.Error()
	case s.Final.Height < applied:
		return fmt.Sprintf("the node is behind the state: its last final block is %d, and the state has block %d", s.Final.Height, applied)
	case s.CutOffCode == "no_quorum": // The other validators may have finalized later blocks.
		return "the node is cut off, because " + s.CutOff
	case s.Lag() != "", s.BehindCode == "", s.BehindCode == s.CutOffCode: // Lag knows when a node without peers is worth waiting for.
		return s.Lag()
	}
	return "the node is behind, because " + s.Behind
}
