package api

import (
	"context"
	"errors"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// errPositionUnknown ends a stream whose node has caught up without reaching the position. The stream
// has begun with status 200, so the client gets status 410 when it connects again.
var errPositionUnknown = errors.New("the node has caught up and does not know the position")

// awaitPin waits while the node lacks its pinned block. It returns false if ctx ends or the client leaves.
func (f *follower) awaitPin(ctx context.Context, out eventWriter, idle <-chan time.Time) bool {
	l := f.node.Ledger()
	for changed := l.Changed(); l.LacksPin(); changed = l.Changed() {
		select {
		case <-ctx.Done():
			return false
		case <-changed:
		case <-idle:
			if out.ping(ctx) != nil {
				return false
			}
		}
	}
	return true
}

// awaitPosition waits while the node lacks its pinned block, or is behind and lacks the position. It reports whether the
// stream can start, which it cannot after ctx has ended or the client has left.
func (f *follower) awaitPosition(ctx context.Context, out eventWriter, idle <-chan time.Time) (bool, error) {
	if !f.awaitPin(ctx, out, idle) {
		return false, nil
	}
	if f.at == (chain.Cursor{}) {
		confirmed, err := f.node.Ledger().LastConfirmed(f.filter.Confirmations)
		if err != nil {
			return false, err
		}
		f.at = confirmed
	}
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	err := f.node.Ledger().AwaitCursor(ctx, f.at, func() bool {
		select {
		case <-idle:
			if out.ping(ctx) != nil {
				leave()
			}
		default:
		}
		code, _ := f.node.Behind(ctx)
		return code != ""
	})
	switch {
	case ctx.Err() != nil:
		return false, nil
	case errors.Is(err, ledger.ErrUnknownCursor):
		return false, errPositionUnknown
	}
	return err == nil, err
}
