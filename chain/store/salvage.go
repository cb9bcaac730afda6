package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// ErrNotSalvageable means that the chain which was set aside cannot supply a block, whichever peers are connected.
var ErrNotSalvageable = errors.New("the damaged chain lacks the block, or cannot be read")

// SalvageBranch passes the blocks that lead to tip, beginning above the block after, to add in ascending batches. It reads them from
// the chain that was set aside, which may have the only copy of a branch although it does not open as a store. The
// peers are asked for those that are unreadable. Nothing in the damaged chain is changed.
func (l *Lock) SalvageBranch(ctx context.Context, rules *chain.Rules, after chain.Cursor, tip chain.Hash, peers Peers, add func([]*chain.Block) error) (err error) {
	db, err := openDatabase(l.fs, l.database()+asideSuffix, Options{ReadOnly: true})
	if err != nil {
		return fmt.Errorf("%w: %s", ErrNotSalvageable, err.Error())
	}
	defer func() { err = cmp.Or(err, db.close()) }()
	r := &rebuild{from: view{db, rules}, peers: peers, fetched: map[chain.Hash]*chain.Block{}}
	last, err := r.from.info(tip)
	if err != nil {
		return fmt.Errorf("%w: %s", ErrNotSalvageable, err.Error())
	}
	hashes, err := r.hashesBetween(ctx, after, last.Header.Cursor())
	for err == nil && len(hashes) > 0 {
		var batch []*chain.Block
		for size := 0; size < rebuildBytes && len(batch) < rebuildHeights && len(hashes) > 0; hashes = hashes[1:] {
			b, err := r.block(ctx, hashes)
			if err != nil {
				return fmt.Errorf("block %s: %w", hashes[0], err)
			}
			batch = append(batch, b)
			size += len(b.Raw())
		}
		err = cmp.Or(add(batch), ctx.Err())
	}
	return err
}
