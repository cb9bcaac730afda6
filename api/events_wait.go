package api

import (
	"context"
	"errors"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// errPositionUnknown ends a stream whose node has caught up without reaching the position. The stream
// has begun with status 200, so the client gets status 410 when it connects again.
var errPositionUnknown = errors.New("the node has caught up and does not know the position")

// awaitPosition waits while the node is behind and lacks the position. It reports whether the stream
// can start, which it cannot after ctx has ended or the client has left.
func (f *follower) awaitPosition(ctx context.Context, out eventWriter, idle <-chan time.Time) (bool, error) {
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
