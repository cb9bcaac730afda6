package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// Follow yields each block that joins the best chain after a cursor, and waits for more at the tip. In a reorg, it first
// yields the blocks that leave the best chain, newest first and with Revert set. The zero cursor begins with block 1.
//
//	for step, err := range n.Follow(ctx, saved) {
//		if err != nil {
//			return err
//		}
//		if step.Revert {
//			undo(step.Block)
//		} else {
//			apply(step.Block)
//		}
//		saved = step.Cursor()
//	}
//
// Save the cursor together with your state, and a restarted program also learns of a reorg that it has missed. The body
// of the loop may be slow and may call the node, because it holds no lock.
//
// Unless you leave the loop, it ends with an error: when ctx ends, when the node is closed, or when a block cannot be read.
// If the node lacks the cursor's block, as it may during a repair or after a rollback, Follow waits while the node is
// catching up or has yet to reach its peers. After that, the error matches [ledger.ErrUnknownCursor].
func (n *Node) Follow(ctx context.Context, after chain.Cursor) iter.Seq2[chain.Step, error] {
	if after == (chain.Cursor{}) {
		after = n.Rules().Genesis().Cursor()
	}
	return func(yield func(chain.Step, error) bool) {
		for at := after; ; {
			step, err := n.awaitStep(ctx, at)
			if err != nil {
				yield(chain.Step{}, err)
				return
			}
			at = step.Cursor() // The loop's body may change the block.
			if !yield(step, nil) {
				return
			}
		}
	}
}

// awaitStep returns the first step after a cursor.
func (n *Node) awaitStep(ctx context.Context, at chain.Cursor) (chain.Step, error) {
	for hasWaited := false; ; {
		changed := n.ledger.Changed() // This comes before the read, so that no change is missed.
		select {
		case <-ctx.Done():
			return chain.Step{}, ctx.Err()
		case <-n.closing:
			return chain.Step{}, errClosed
		default:
		}
		steps, _, err := n.ledger.Since(at, 1) // A block may have 8 MiB.
		if errors.Is(err, ledger.ErrUnknownCursor) {
			if !hasWaited {
				n.awaitCursor(ctx, at)
				hasWaited = true
				continue
			}
			err = fmt.Errorf("%w; begin again with the zero cursor", err)
		}
		if err != nil {
			return chain.Step{}, fmt.Errorf("follow the chain after block %d (%s): %w", at.Height, at.Hash, err)
		}
		if len(steps) > 0 {
			return steps[0], nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-n.closing:
		}
	}
}

// awaitCursor waits while a peer may bring the block of a cursor. A lone node is behind for ever, so it waits only as long
// as its miner would: a few seconds for the LAN, and a minute for the peers of its last run.
func (n *Node) awaitCursor(ctx context.Context, at chain.Cursor) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-n.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	n.log.Info("waiting for the block at which the program goes on", "height", at.Height, "hash", at.Hash)
	began := time.Now()
	lastReason := began // The last blocks arrive when the node no longer counts as behind.

	_ = n.ledger.AwaitCursor(ctx, at, func() bool { // The caller reads again, and gets the same error.
		code, _ := n.Behind(ctx)
		hasReason := code != ""
		if len(n.net.Nodes()) == 0 && !n.connector.HasEntries() && n.Refetching() == "" {
			hasReason = n.connector.HasPeers() && time.Since(began) < savedPeersWait
		}
		if hasReason {
			lastReason = time.Now()
		}
		return time.Since(lastReason) < lanSearch
	})
}
