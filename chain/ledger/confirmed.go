package ledger

import (
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// LastConfirmed returns the last block of the best chain that has a number of confirmations, or else the genesis block.
// For 0, that is the tip. Otherwise, a chain with validators confirms exactly its final blocks, whatever the number,
// because it may make no further block for a long time. A ledger that lacks its pinned block confirms nothing.
func (l *Ledger) LastConfirmed(confirmations uint64) (chain.Cursor, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	height := l.confirmedHeight(confirmations)
	hash, err := l.store.HashAt(height)
	if err != nil {
		return chain.Cursor{}, fmt.Errorf("read height %d: %w", height, err)
	}
	return chain.Cursor{Height: height, Hash: hash}, nil
}

// confirmedHeight returns the height of LastConfirmed, with mu held.
func (l *Ledger) confirmedHeight(confirmations uint64) uint64 {
	tip := l.Tip().Tip.Height
	switch {
	case confirmations == 0:
		return tip
	case l.LacksPin():
		return 0
	case len(l.rules.Params.Validators) > 0:
		return l.Final().Height
	}
	return tip - min(tip, confirmations-1)
}

// Ends are the last block and the last final block of the best chain. While they stay, so do the confirmed blocks.
type Ends struct{ Tip, Final chain.Cursor }

// Ends returns the ends of the best chain. It never blocks.
func (r *Reader) Ends() Ends { return Ends{r.tip.Load().Tip.Cursor(), r.final.Load().Cursor} }

// Path leads from a cursor towards the last confirmed block. It has no step if there is nothing to do.
type Path struct {
	Revert bool         // the block of the cursor has to be undone first
	Apply  []chain.Hash // otherwise, the confirmed blocks after the cursor, ascending
	Ends   Ends         // of the chain for which the path holds
}

// PathToConfirmed returns the next steps, at most limit of them, of a reader that stays at the block of LastConfirmed.
// It reads no block. Its error matches ErrUnknownCursor if the cursor names a block that the store lacks.
func (l *Ledger) PathToConfirmed(from chain.Cursor, confirmations uint64, limit int) (Path, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	isOnBestChain, err := l.store.OnBestChain(from)
	if err != nil {
		return Path{}, err
	}
	path := Path{Ends: l.Ends()}
	confirmed := l.confirmedHeight(confirmations)
	switch {
	case !isOnBestChain:
		path.Revert = true
		err = l.CheckCursor(from)
	case from.Height > confirmed:
		path.Revert, err = l.hasLostConfirmations(from.Height, confirmations)
	case from.Height < confirmed:
		path.Apply, err = l.store.Hashes(from.Height+1, int(min(confirmed-from.Height, uint64(limit))))
	}
	return path, err
}

// hasLostConfirmations tells apart the two reasons for which a reader can be at an unconfirmed block of the best chain.
// After a reorg to a shorter chain with more work, the block has lost confirmations, and the reader has to undo it. The
// store then has the longer branch, also after a restart. Without such a branch, the reader is merely ahead, because it
// has begun there or comes from another node, and nothing has happened that it would have to undo. A final block stays final.
func (l *Ledger) hasLostConfirmations(height, confirmations uint64) (bool, error) {
	if len(l.rules.Params.Validators) > 0 {
		return false, nil
	}
	confirming, err := l.store.At(height + confirmations - 1)
	return len(confirming) > 0, err
}

// CheckCursor returns an error that matches ErrUnknownCursor if a cursor names a block that the store lacks.
func (r *Reader) CheckCursor(c chain.Cursor) error {
	info, err := r.store.BlockInfo(c.Hash)
	if errors.Is(err, store.ErrNotFound) || err == nil && info.Header.Height != c.Height {
		return ErrUnknownCursor
	}
	return err
}

// MayName reports whether a block may have a transaction from or to an account, without reading the block. The index
// covers only the best chain, so the answer for any other block is yes.
func (r *Reader) MayName(block chain.Cursor, account chain.Address) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if isOnBestChain, err := r.store.OnBestChain(block); err != nil || !isOnBestChain {
		return true, err
	}
	last, err := r.store.History(account, &store.TxPos{Height: block.Height + 1}, 1)
	return len(last) > 0 && last[0].Height == block.Height, err
}
