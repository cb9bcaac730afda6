package ledger

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// Locator lists hashes of the best chain for protocol §8: the last 10 from the
// tip, then doubling steps, ending in genesis.
func (r *Reader) Locator() ([]chain.Hash, error) {
	tip := r.Tip().Tip
	hashes := []chain.Hash{tip.Hash}
	step := uint64(1)
	for height := tip.Height; height > 0; {
		height -= min(step, height)
		hash, err := r.store.HashAt(height)
		if errors.Is(err, store.ErrNotFound) {
			continue // a reorg to a shorter chain with more work
		}
		if err != nil {
			return nil, fmt.Errorf("locator: %w", err)
		}
		hashes = append(hashes, hash)
		if len(hashes) >= 10 {
			step *= 2
		}
	}
	return hashes, nil
}

// RawHeadersAfter returns at most limit headers of the best chain, ascending,
// after the first locator hash that is on it, or after genesis (protocol §8).
func (r *Reader) RawHeadersAfter(locator []chain.Hash, limit int) ([][]byte, error) {
	from := uint64(0)
	for _, hash := range locator {
		info, err := r.store.BlockInfo(hash)
		if errors.Is(err, store.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read header of %s: %w", hash, err)
		}
		on, err := r.store.OnBestChain(info.Header.Cursor())
		if err != nil {
			return nil, err
		}
		if on {
			from = info.Header.Height
			break
		}
	}
	hashes, err := r.store.Hashes(from+1, limit)
	if err != nil {
		return nil, fmt.Errorf("read heights from %d: %w", from+1, err)
	}
	headers, err := r.store.RawHeaders(hashes)
	if err != nil {
		return nil, fmt.Errorf("read headers from %d: %w", from+1, err)
	}
	return headers, nil
}

// ErrUnknownCursor is the error of Since for a block that this node does not have.
var ErrUnknownCursor = errors.New("unknown cursor: this node has never had that block, or has lost it in a rollback or a restore")

// copyOf returns a block that its receiver may change, like one that was read from the store.
func copyOf(b *chain.Block) *chain.Block {
	own, txs := *b, make([]chain.Transaction, len(b.Transactions))
	own.Transactions = make([]*chain.Transaction, len(txs))
	for i, tx := range b.Transactions {
		txs[i] = *tx
		own.Transactions[i] = &txs[i]
	}
	return &own
}

// Since returns what happened to the best chain since a cursor, at most n steps, reverted
// blocks first, and the cursor after them. Its error matches ErrUnknownCursor if the cursor
// names a block that the store lacks.
func (r *Reader) Since(c chain.Cursor, n int) ([]chain.Step, chain.Cursor, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// A reader that keeps up asks twice for each block, and neither answer needs the store.
	tip := r.Tip().Tip
	if c == tip.Cursor() {
		return nil, c, nil
	}
	isAtParent := c == chain.Cursor{Height: tip.Height - 1, Hash: tip.PrevHash}
	hasTipBlock := r.lastApplied != nil && r.lastApplied.Hash == tip.Hash
	if isAtParent && hasTipBlock && n > 0 {
		return []chain.Step{{Block: copyOf(r.lastApplied)}}, tip.Cursor(), nil
	}
	var steps []chain.Step
	add := func(hash chain.Hash, revert bool) error {
		// A reverted block has to come from the store, which knows whether it was removed since.
		if !revert && r.lastFull != nil && r.lastFull.Hash == hash {
			steps = append(steps, chain.Step{Block: copyOf(r.lastFull)})
			return nil
		}
		b, err := r.store.Block(hash)
		if err != nil {
			return fmt.Errorf("read block %s: %w", hash, err)
		}
		steps = append(steps, chain.Step{Revert: revert, Block: b})
		return nil
	}
	at := c
	for len(steps) < n {
		on, err := r.store.OnBestChain(at)
		if err != nil {
			return nil, c, err
		}
		if on {
			break
		}
		if err := add(at.Hash, true); errors.Is(err, store.ErrNotFound) || err == nil && steps[len(steps)-1].Block.Height != at.Height {
			return nil, c, ErrUnknownCursor
		} else if err != nil {
			return nil, c, err
		}
		at = chain.Cursor{Height: at.Height - 1, Hash: steps[len(steps)-1].Block.PrevHash}
	}
	hashes, err := r.store.Hashes(at.Height+1, n-len(steps))
	if err != nil {
		return nil, c, fmt.Errorf("read heights from %d: %w", at.Height+1, err)
	}
	for _, hash := range hashes {
		if err := add(hash, false); err != nil {
			return nil, c, err
		}
		at = chain.Cursor{Height: at.Height + 1, Hash: hash}
	}
	return steps, at, nil
}

// AwaitCursor waits until the ledger has the block of a cursor. Once a second, it asks whether that block may still
// arrive. If not, the error matches ErrUnknownCursor.
func (l *Ledger) AwaitCursor(ctx context.Context, at chain.Cursor, mayArrive func() bool) error {
	check := time.Tick(time.Second)
	for waits := true; ctx.Err() == nil; {
		changed := l.Changed()
		if _, _, err := l.Since(at, 1); !waits || !errors.Is(err, ErrUnknownCursor) {
			return err
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-check:
			waits = mayArrive()
		}
	}
	return ctx.Err()
}
