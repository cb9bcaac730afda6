package api

import (
	"context"
	"errors"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// behindCheck is how often a stream that waits for its position asks whether the node is still behind.
const behindCheck = time.Second

// errPositionUnknown ends a stream whose node has caught up without reaching the position. The stream
// has begun with status 200, so the client gets status 410 when it connects again.
var errPositionUnknown = errors.New("the node has caught up and does not know the position")

// awaitPosition waits while the node is behind and lacks the position. It reports whether the stream
// can start, which it cannot after ctx has ended or the client has left.
func (f *follower) awaitPosition(ctx context.Context, out eventWriter, idle <-chan time.Time) (bool, error) {
	check := time.NewTicker(behindCheck)
	defer check.Stop()
	for behind := true; ctx.Err() == nil; {
		changed := f.node.Ledger().Changed()
		switch _, _, err := f.node.Ledger().Since(f.at, 1); {
		case !errors.Is(err, ledger.ErrUnknownCursor):
			return err == nil, err
		case !behind:
			return false, errPositionUnknown
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-check.C:
			code, _ := f.node.Behind(ctx)
			behind = code != ""
		case <-idle:
			if out.ping(ctx) != nil {
				return false, nil
			}
		}
	}
	return false, nil
}
