package ledger

import (
	"errors"
	"log/slog"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// BrokenRule describes the lowest of the checked blocks that breaks a rule of the embedding program.
type BrokenRule struct {
	Block       chain.Cursor
	Reason      error
	CheckedFrom uint64 // the height of the lowest block that was checked
}

// Open checks at most so many of the newest blocks, with so many bytes in all, which keeps a start within two seconds.
const (
	recheckedBlocks = 10_000
	recheckedBytes  = 64_000_000
)

// checkStored applies the program's rules to the newest blocks of the best chain, and returns nil if none fails. A
// plain node or an earlier version of the program may have stored them, and other nodes ban whoever builds on a bad one.
func (r ownRules) checkStored(st *store.Store, tip chain.Cursor) *BrokenRule {
	if r.CheckHeader == nil && r.CheckTransaction == nil {
		return nil
	}
	var found BrokenRule
	size := 0
	hash := tip.Hash
	for range min(tip.Height, recheckedBlocks) { // The genesis block is not subject to the rules.
		b, err := st.Block(hash)
		if err != nil { // The store reports its damage, and the node has to start in order to repair it.
			break
		}
		size += len(b.Raw())
		if size > recheckedBytes {
			break
		}
		switch err := r.checkBlock(b); {
		case errors.Is(err, chain.ErrInvalid):
			found.Block = b.Cursor()
			found.Reason = err
		case err != nil: // A panic says nothing about the block, and one stack in the log is enough.
			r.log = slog.New(slog.DiscardHandler)
		}
		found.CheckedFrom = b.Height
		hash = b.PrevHash
	}
	if found.Reason == nil {
		return nil
	}
	return &found
}
