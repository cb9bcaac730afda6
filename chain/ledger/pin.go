package ledger

import (
	"errors"
	"fmt"
	"math"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// On a chain without validators, Config.Pin takes the place of the required block. Until the store has that block, its
// height is unknown, and no height is high enough.
const unknownHeight = math.MaxUint64

// LacksPin reports whether the ledger is waiting for the block of Config.Pin. It then ignores gossip, and sync
// fetches no blocks before their headers have led to that block. It never blocks.
func (l *Ledger) LacksPin() bool { return l.Required().Height == unknownHeight }

// errLacksPin blames nobody, because the sender may not have the pin.
var errLacksPin = fmt.Errorf("%w: the node is waiting for its trusted block", chain.ErrPolicy)

// irreversible returns the block that the ledger never reverts, and what messages call it. That is the last final block,
// or on a chain without validators the pinned one, once it is stored.
func (l *Ledger) irreversible() (block chain.Cursor, name string) {
	if l.rules.Params.Validators == nil && !l.LacksPin() {
		return l.Required(), "trusted"
	}
	return l.Final().Cursor, "last final"
}

// adoptPin moves to the best chain that contains the pinned block as soon as that is stored, whatever the work of the
// others. With mu held.
func (l *Ledger) adoptPin() error {
	if !l.LacksPin() {
		return nil
	}
	info, err := l.store.BlockInfo(l.Required().Hash)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err == nil {
		err = l.finality.moveTo(info.Header.Cursor(), nil)
	}
	if err != nil {
		return fmt.Errorf("cannot follow the trusted block (check its hash): %w", err)
	}
	l.finality.setRequired(info.Header.Cursor())
	l.changed.send()
	return nil
}
