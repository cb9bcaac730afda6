package ledger

import (
	"slices"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// keptUndecided is how many blocks undecidedBlocks holds. A full one of 1 MB takes about 3 MB.
const keptUndecided = 4

// undecidedBlocks keeps the newest stored blocks that have transactions and are not final, as they were verified.
//
// If the owner of a pair is late, as it is on an overloaded machine, other validators step in with their slots. Several
// blocks with mostly the same transactions then compete for one height, and the votes may move the best chain from one
// to another. Without this cache, a node would decode these blocks again for each move, and would fetch and verify the
// transactions that a competing block has taken out of its pool.
//
// It is safe for concurrent use.
type undecidedBlocks struct {
	mu     sync.RWMutex
	blocks []undecidedBlock // the oldest first; guarded by mu
}

type undecidedBlock struct {
	*chain.Block
	byID map[chain.Hash]*chain.Transaction
}

// update notes the new blocks of a committed batch, and forgets those up to the height of the last final block.
func (u *undecidedBlocks) update(stored []store.NewBlock, final uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, b := range stored[max(0, len(stored)-keptUndecided):] {
		if b.Block.TxCount == 0 {
			continue
		}
		byID := make(map[chain.Hash]*chain.Transaction, len(b.Block.Transactions))
		for _, t := range b.Block.Transactions {
			byID[t.ID()] = t
		}
		u.blocks = append(u.blocks, undecidedBlock{b.Block, byID})
	}
	u.blocks = slices.DeleteFunc(u.blocks, func(b undecidedBlock) bool { return b.Height <= final })
	u.blocks = slices.Delete(u.blocks, 0, max(0, len(u.blocks)-keptUndecided))
}

// block returns a kept block, which the caller must not change, or nil.
func (u *undecidedBlocks) block(hash chain.Hash) *chain.Block {
	u.mu.RLock()
	defer u.mu.RUnlock()
	for _, b := range u.blocks {
		if b.Hash == hash {
			return b.Block
		}
	}
	return nil
}

// transaction returns a transaction of a kept block, or nil. The result is a clone, because the bytes of the original may
// be a part of its block, and a faulty validator could otherwise make one block hold thousands of others in memory.
func (u *undecidedBlocks) transaction(id chain.Hash) *chain.Transaction {
	u.mu.RLock()
	defer u.mu.RUnlock()
	for _, b := range u.blocks {
		if t := b.byID[id]; t != nil {
			return t.Clone()
		}
	}
	return nil
}

// fill puts clones of the transactions of the kept blocks in their places in a compact block.
func (u *undecidedBlocks) fill(compact *chain.CompactBlock) {
	u.mu.RLock()
	defer u.mu.RUnlock()
	for _, b := range u.blocks {
		for _, t := range b.Transactions {
			if at := compact.Index(t.ID()); at >= 0 {
				compact.Set(at, t.Clone())
			}
		}
	}
}
