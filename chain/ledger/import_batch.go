package ledger

import (
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// nextBatch returns the first blocks, which an import can store before it applies another decision.
//
// They reach to the block of the next decision, because a decision refuses the forks below it, and the blocks above a
// recovery are valid only once that is applied. They reach further, to the block of a later certificate, while the blocks
// continue the best chain in one line and cannot change the validators. Then no certificate among them refuses a block,
// and all name the same validators, so making the last one final checks all that making each one final would.
func (r *decisionReader) nextBatch(blocks []*chain.Block) []*chain.Block {
	if r.next == nil {
		return blocks
	}
	end := 1 + slices.IndexFunc(blocks, func(b *chain.Block) bool { return b.Hash == r.next.Block().Hash })
	if end == 0 {
		return blocks
	}
	plain := r.ledger.countPlain(blocks)
	for _, later := range r.ahead { // It is empty after a handover.
		if end >= plain || later.err != nil || isHandover(&later.decision) {
			break
		}
		at := slices.IndexFunc(blocks[end:plain], func(b *chain.Block) bool { return b.Cursor() == later.decision.Block() })
		if at < 0 {
			break
		}
		end += at + 1
	}
	return blocks[:end]
}

// countPlain returns how many of the first blocks continue the best chain in one line, and cannot change the validators.
func (l *Ledger) countPlain(blocks []*chain.Block) int {
	parent := l.Tip().Tip.Hash
	for i, b := range blocks {
		if b.PrevHash != parent || l.mayChangeValidators(b) {
			return i
		}
		parent = b.Hash
	}
	return len(blocks)
}

// mayChangeValidators reports whether the validators after a block can differ from those before it.
func (l *Ledger) mayChangeValidators(b *chain.Block) bool {
	params := &l.rules.Params
	endsEpoch := params.Consensus == "stake" && b.Height%params.EpochBlocks == 0
	_, isRecovered := l.rules.Recoveries[b.Hash]
	return endsEpoch || isRecovered || slices.ContainsFunc(b.Transactions, isOrder)
}
