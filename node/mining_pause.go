package node

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/miner"
)

// minerFollowsWithin bounds awaitMiner. A miner follows its policy at once, unless it is submitting a block or waiting
// after a failure.
const minerFollowsWithin = 5 * time.Second

func (n *Node) whyPausedByUser() string {
	if n.pausedByUser.Load() {
		return "at the user's request, until lp2pnode miner resume"
	}
	return ""
}

// IsMinerPaused reports whether the user has paused the node's own miner.
func (n *Node) IsMinerPaused() bool { return n.pausedByUser.Load() }

// SetMinerPaused begins or ends the user's pause of the node's own miner, and reports whether that has changed
// anything. The pause is not stored. The error matches nodeerr.ErrNoMiner or nodeerr.ErrNoPause.
func (n *Node) SetMinerPaused(ctx context.Context, paused bool) (changed bool, err error) {
	if n.miner == nil {
		return false, fmt.Errorf("%w, because it was started with mining turned off; "+
			"to mine, restart it with mining turned on (for lp2pnode, without --mine=false)", nodeerr.ErrNoMiner)
	}
	if params := &n.cfg.Params; paused && params.Validators != nil {
		return false, fmt.Errorf("%w, because chain %q has validators; to produce no blocks, "+
			"restart the node with mining turned off (for lp2pnode, with --mine=false)", nodeerr.ErrNoPause, params.ChainID)
	}
	changed = n.pausedByUser.Swap(paused) != paused
	if n.isRunning() { // Otherwise Run updates the policy before it starts the miner.
		n.policy.update()
		n.awaitMiner(ctx)
	}
	return changed, nil
}

// awaitMiner waits until the miner's state agrees with the user's wish, so that the next status shows it, and no block
// that the miner has already found appears after a pause.
func (n *Node) awaitMiner(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, minerFollowsWithin)
	defer cancel()
	for {
		minerChanged := n.miner.Changed()
		_, policyChanged := n.policy.Blocked() // Another request may reverse the wish before the miner has seen it.
		isPaused := n.miner.State().Cause == miner.PausedByUser
		if isPaused == n.pausedByUser.Load() {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-minerChanged:
		case <-policyChanged:
		}
	}
}
