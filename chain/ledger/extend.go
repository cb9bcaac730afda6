package ledger

import (
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
)

// ErrNotTip means that blocks were meant to extend the best chain, but their parent is not its tip.
var ErrNotTip = errors.New("the parent is not the tip")

// ExtendTip is AddBlocks for blocks that must not cause a reorg. It returns ErrNotTip, and stores nothing, unless the parent
// of the first block is the tip.
func (l *Ledger) ExtendTip(src chain.Source, blocks ...*chain.Block) (added int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(blocks) > 0 && blocks[0].PrevHash != l.Tip().Tip.Hash {
		return 0, ErrNotTip
	}
	return l.addLocked(src, blocks, nil)
}
