package recovery

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// branch executes blocks in memory, on any block of the best chain. It writes nothing.
type branch struct {
	rules   chain.Rules
	store   *store.Store
	state   chain.State
	changed map[chain.Address]chain.Account // the accounts that differ from those after the stored tip
}

// branchAt returns the branch that ends with the block at a height.
func branchAt(l *ledger.Ledger, height uint64) (*branch, error) {
	b := &branch{rules: *l.Rules(), store: l.Store(), changed: map[chain.Address]chain.Account{}}
	tip := l.Tip().Tip
	at := tip.Cursor()
	for at.Height > height {
		undone, err := b.store.BlockWithUndoData(at.Height)
		if err != nil {
			return nil, fmt.Errorf("read block %d: %w", at.Height, err)
		}
		for _, c := range undone.Diff {
			b.changed[c.Address] = c.Old
		}
		at = chain.Cursor{Height: at.Height - 1, Hash: undone.Block.PrevHash}
	}
	var err error
	b.state, err = l.StateAt(at.Hash)
	return b, err
}

// account implements chain.Accounts.
func (b *branch) account(a chain.Address) (chain.Account, error) {
	if account, changed := b.changed[a]; changed {
		return account, nil
	}
	return b.store.Account(a)
}

// add checks and executes the next block.
func (b *branch) add(block *chain.Block) error {
	if err := b.state.VerifyLink(&block.Header); err != nil {
		return fmt.Errorf("block %d: %w", block.Height, err)
	}
	diff, err := b.rules.VerifyAndExecute(block, b.account)
	if err != nil {
		return fmt.Errorf("block %d: %w", block.Height, err)
	}
	for _, c := range diff {
		b.changed[c.Address] = c.New
	}
	b.state = b.state.Extend(&block.Header)
	return nil
}
