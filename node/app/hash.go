package app

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Hash returns the running hash of all writes, results and refusals up to a block. It waits until
// the block is applied. The hash is zero before the application's first transaction.
func (a *App) Hash(ctx context.Context, height uint64) (hash chain.Hash, err error) {
	err = a.Wait(ctx, func(v View) bool {
		if v.Height() < height {
			return false
		}
		it, done := v.v.iterator(hashKey(0), hashKey(height+1))
		defer done()
		if it.Last() {
			copy(hash[:], it.Value())
		}
		v.v.check(it.Error())
		return true
	})
	return hash, err
}

// Compare returns the height of the first block at which this instance differs from another, or 0
// if they agree on all blocks that this one has applied. other returns the [App.Hash] of the other
// instance, for example over HTTP. Compare calls it once if they agree, and about log2(height)
// times if not.
func (a *App) Compare(ctx context.Context, other func(ctx context.Context, height uint64) (chain.Hash, error)) (height uint64, err error) {
	if other == nil {
		return 0, errNilFunction
	}
	if err := a.Read(func(v View) error {
		height = v.Height()
		return nil
	}); err != nil {
		return 0, err
	}
	// The instances agree up to equal. A difference stays in all later hashes.
	for equal, probe := uint64(0), height; ; probe = equal + (height-equal)/2 {
		ours, err := a.Hash(ctx, probe)
		if err != nil {
			return 0, err
		}
		theirs, err := other(ctx, probe)
		switch {
		case err != nil:
			return 0, fmt.Errorf("hash of the other instance at block %d: %w", probe, err)
		case ours != theirs:
			height = probe
		case probe == height:
			return 0, nil
		default:
			equal = probe
		}
		if height-equal <= 1 {
			return height, nil
		}
	}
}
