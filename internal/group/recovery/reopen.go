package recovery

import (
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// ErrNotEnded is the error of Reopen for a ledger that goes on.
var ErrNotEnded = errors.New("the ledger has not ended on this node, so there is nothing to reopen")

// Reopen returns the file with which these validators continue an ended ledger (protocol §12.14). A recovery needs a
// block above the last one, and no node of an ended ledger makes or accepts one, so the file brings an empty block of
// the producer. Nobody may change the ledger meanwhile.
func Reopen(ctx context.Context, l *ledger.Ledger, p Producer, validators chain.Validators) (*File, error) {
	if !ending.Holds(l) {
		return nil, ErrNotEnded
	}
	if validators[ending.Address] > 0 {
		return nil, fmt.Errorf("%s is the keyless validator that has ended the ledger: leave it out", ending.Address)
	}
	final := l.Final()
	due, _, err := l.FutureBlocks().LastDueBlock()
	if err != nil {
		return nil, err
	}
	if due.Height < final.Height {
		return nil, fmt.Errorf("the last block, block %d, is ahead of this clock, which shows %s: correct the clock, or first replace the blocks from the future by a recovery of their own", final.Height, TimeText(p.Now()))
	}
	b, err := branchAt(l, final.Height)
	if err != nil {
		return nil, err
	}
	r := &replacer{branch: b, Producer: p, old: b.state.Tip, last: final.Height + 1}
	if err := r.chooseSlots(); err != nil {
		return nil, err
	}
	block, err := r.replaceNext(ctx)
	if err != nil {
		return nil, err
	}
	recovery := chain.Recovery{Block: block.Hash, Height: block.Height, Seq: final.Seq + 1, Validators: validators}
	return &File{Recovery: recovery, Blocks: [][]byte{block.Raw()}}, nil
}

// reopens reports whether a ledger has ended, and would go on after it has adopted a recovery.
func reopens(l *ledger.Ledger, r *chain.Recovery) bool {
	return ending.Holds(l) && r.Seq > l.Final().Seq && !ending.HasEnded(r.Validators)
}
