package downloads

import (
	"context"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// Branch is a list of consecutive blocks that the node is fetching. Its download should end once finality has ruled it
// out, because the final branch mostly has the same transactions, and the two would share a slow link for minutes.
type Branch struct {
	Hashes []chain.Hash // Parents come first.
	Height uint64       // This is the height of the last block.
}

// BranchOf returns the branch that consists of one block.
func BranchOf(block chain.Cursor) Branch {
	return Branch{Hashes: []chain.Hash{block.Hash}, Height: block.Height}
}

// Ledger is the part of the ledger that shows whether a branch is ruled out.
type Ledger interface {
	Tip() chain.State
	Has(hash chain.Hash) (bool, error)
}

// IsRuledOut reports whether the branch is known to conflict with the last final block, so that the ledger would refuse it.
func (b Branch) IsRuledOut(l Ledger) bool {
	final := l.Tip().Final
	count := uint64(len(b.Hashes))
	if final.Height == 0 || count == 0 {
		return false
	}
	if b.Height < final.Height { // All ancestors of the final block are stored.
		isStored, err := l.Has(b.Hashes[count-1])
		return err == nil && !isStored
	}
	above := b.Height - final.Height
	return above < count && b.Hashes[count-1-above] != final.Hash
}

// Watch calls end if the branch is ruled out before ctx ends or stop is called. Like the rules of the table, it begins
// only after the trial.
func (b Branch) Watch(ctx context.Context, l Ledger, end func()) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for pause := Trial; ; pause = checkInterval {
			if !waits.Sleep(ctx, pause) {
				return
			}
			if b.IsRuledOut(l) {
				end()
				return
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
