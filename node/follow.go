package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// runWait is how long Follow waits for Run to begin, if only a running node can bring the block that it needs.
const runWait = time.Minute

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
// Unless you leave the loop, it ends with an error. That is the error of ctx or [ErrClosed] at a normal end, and any
// other one is a failure.
//
// Follow waits while the node lacks its pinned block, and while the running node repairs a damaged store. If the node lacks the cursor's block, as it may after a
// rollback or a restore, Follow also waits while the node is catching up or has reached none of [Config.Bootstrap], for
// a minute if it only remembers peers, and otherwise for a few seconds. The error then matches [ledger.ErrUnknownCursor].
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
	for {
		changed := n.ledger.Changed() // This comes before the read, so that no change is missed.
		if err := n.normalEnd(ctx); err != nil {
			return chain.Step{}, err
		}
		if err := n.AwaitPin(ctx); err != nil {
			return chain.Step{}, err
		}
		steps, _, err := n.ledger.Since(at, 1) // A block may have 8 MiB.
		if len(steps) > 0 {
			return steps[0], nil
		}
		if err == nil {
			select {
			case <-changed:
			case <-ctx.Done():
			case <-n.closing:
			}
			continue
		}
		err = n.awaitRecovery(ctx, at, err)
		if errors.Is(err, ledger.ErrUnknownCursor) {
			err = fmt.Errorf("%w; begin again with the zero cursor", err)
		}
		if err != nil {
			failure := fmt.Errorf("follow the chain after block %d (%s): %w", at.Height, at.Hash, err)
			return chain.Step{}, cmp.Or(n.normalEnd(ctx), failure) // A read also fails if Close overtakes it.
		}
	}
}

// normalEnd returns the error of ctx, ErrClosed, or nil if Follow goes on.
func (n *Node) normalEnd(ctx context.Context) error {
	select {
	case <-n.closing:
		return cmp.Or(ctx.Err(), ErrClosed)
	default:
		return ctx.Err()
	}
}

// awaitRecovery waits while the node may overcome the failure of a read after a cursor. It returns nil when it is time
// to read again.
func (n *Node) awaitRecovery(ctx context.Context, at chain.Cursor, failure error) error {
	isDamaged := errors.Is(failure, store.ErrDamaged)
	if !isDamaged && !errors.Is(failure, ledger.ErrUnknownCursor) {
		return failure
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-n.closing:
			cancel()
		case <-ctx.Done():
		}
	}()
	select {
	case <-n.ready:
	case <-ctx.Done():
		return failure
	case <-time.After(runWait):
		return failure
	}
	if isDamaged { // The node logs the damage and its repair.
		waits.Sleep(ctx, time.Second)
		return nil
	}
	n.log.Info("waiting for the block of the program's cursor", "height", at.Height, "hash", at.Hash)
	if err := n.awaitCursor(ctx, at); errors.Is(err, ledger.ErrUnknownCursor) {
		return err
	}
	return nil // The next read meets any other error again.
}

// awaitCursor waits while a peer may bring the block of a cursor. A node that is alone may be behind for ever, so it waits
// only as long as its miner would: a few seconds for the LAN, and a minute for the peers that it remembers.
func (n *Node) awaitCursor(ctx context.Context, at chain.Cursor) error {
	aloneSince := time.Now()
	lastReason := time.Now()
	return n.ledger.AwaitCursor(ctx, at, func() bool {
		var hasReason bool
		isAlone := len(n.net.Nodes()) == 0 && !n.connector.HasEntries() && n.Refetching() == ""
		if isAlone {
			hasReason = n.connector.HasPeers() && time.Since(aloneSince) < savedPeersWait
		} else {
			aloneSince = time.Now()
			code, _ := n.Behind(ctx)
			hasReason = code != "" || n.net.Sync().MustCatchUp() // A node that lacks only its last block is not behind.
		}
		if hasReason {
			lastReason = time.Now()
		}
		return time.Since(lastReason) < lanSearch
	})
}
