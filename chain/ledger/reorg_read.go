package ledger

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// blocksAbove returns the blocks of the best chain above a height, the tip first. They lack their canonical bytes, which
// reverting does not need, and which take half the memory of an empty block. With mu held.
func (l *Ledger) blocksAbove(height uint64) ([]store.DisconnectedBlock, error) {
	hashes, err := l.hashesAbove(height)
	if err != nil {
		return nil, err
	}
	return readInHashOrder(hashes, func(hash chain.Hash) (store.DisconnectedBlock, error) {
		b, err := l.block(hash, nil)
		if err != nil {
			return store.DisconnectedBlock{}, missingAsDamage(err)
		}
		diff, err := l.store.UndoData(hash)
		withoutBytes := &chain.Block{Header: b.Header, Transactions: b.Transactions}
		return store.DisconnectedBlock{Block: withoutBytes, Diff: diff}, missingAsDamage(err)
	})
}

// accountsAt returns the accounts after a block of the best chain. It decodes none of the blocks above. With mu held.
func (l *Ledger) accountsAt(height uint64) (*overlay, error) {
	hashes, err := l.hashesAbove(height)
	if err != nil {
		return nil, err
	}
	diffs, err := readInHashOrder(hashes, l.store.UndoData)
	if err != nil {
		return nil, missingAsDamage(err)
	}
	accounts := newOverlay(l.accounts.get)
	for _, diff := range diffs {
		accounts.undo(diff)
	}
	return accounts, nil
}

// hashesAbove returns the hashes of the best chain above a height, that of the tip first. With mu held.
func (l *Ledger) hashesAbove(height uint64) (hashes []chain.Hash, err error) {
	for at := l.Tip().Tip.Height; at > height; at-- {
		hash, err := l.store.HashAt(at)
		if err != nil {
			return nil, missingAsDamage(err)
		}
		hashes = append(hashes, hash)
	}
	return hashes, nil
}

// missingAsDamage is for the error of a row that the best chain has to have. The result no longer matches
// store.ErrNotFound, which callers take for an unknown block.
func missingAsDamage(err error) error {
	if errors.Is(err, store.ErrNotFound) {
		return fmt.Errorf("%w %s", store.ErrWrongRow, err.Error())
	}
	return err
}

// readInHashOrder returns the result of read for each hash, in the order of hashes. It calls read in the order in which
// the store keeps blocks. Once a branch exceeds the store's cache, any other order unpacks a part of a table again for
// each block in it.
func readInHashOrder[T any](hashes []chain.Hash, read func(chain.Hash) (T, error)) ([]T, error) {
	order := make([]int, len(hashes))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return hashes[a].Compare(hashes[b]) })
	results := make([]T, len(hashes))
	for _, i := range order {
		var err error
		if results[i], err = read(hashes[i]); err != nil {
			return nil, err
		}
	}
	return results, nil
}
