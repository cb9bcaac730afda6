package ledger

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"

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
	blocksCheckedAtOpen = 10_000
	bytesCheckedAtOpen  = 64_000_000
)

// storedCheck applies the program's rules to the best chain as Open has found it, from the tip downwards. A plain node
// or an earlier version of the program may have stored its blocks, and other nodes ban whoever builds on a bad one.
// Only found is safe for concurrent use.
type storedCheck struct {
	rules ownRules
	store *store.Store
	next  chain.Cursor               // the highest block that is not checked yet; the genesis block is not subject to the rules
	found atomic.Pointer[BrokenRule] // nil while every block has passed
}

// checkNewest begins the check at the tip, and stops at the bounds for a start.
func (c *storedCheck) checkNewest(rules ownRules, st *store.Store, tip chain.Cursor) {
	if rules.isEmpty() {
		return
	}
	c.rules = rules
	c.store = st
	c.next = tip
	size := 0
	for range min(tip.Height, blocksCheckedAtOpen) {
		parent, b, err := c.readNext()
		if err != nil { // The node has to start in order to repair its store. CheckOlderBlocks reads the block again.
			return
		}
		size += len(b.Raw())
		if size > bytesCheckedAtOpen {
			return
		}
		c.check(parent, b)
	}
}

// readNext returns the next block, and the header of its parent.
func (c *storedCheck) readNext() (*chain.Header, *chain.Block, error) {
	b, err := c.store.Block(c.next.Hash)
	if err != nil {
		return nil, nil, err
	}
	parent, err := c.store.BlockInfo(b.PrevHash)
	return &parent.Header, b, err
}

// check applies the rules to the next block, and moves on to its parent.
func (c *storedCheck) check(parent *chain.Header, b *chain.Block) {
	err := c.rules.checkBlock(parent, b)
	if errors.Is(err, chain.ErrRulePanicked) { // A panic says nothing about the block, and one stack in the log is enough.
		c.rules.log = slog.New(slog.DiscardHandler)
	}
	if errors.Is(err, chain.ErrInvalid) {
		c.found.Store(&BrokenRule{Block: b.Cursor(), Reason: err, CheckedFrom: b.Height})
	} else if above := c.found.Load(); above != nil {
		c.found.Store(&BrokenRule{Block: above.Block, Reason: above.Reason, CheckedFrom: b.Height})
	}
	c.next = chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}
}

// CheckOlderBlocks applies the program's rules to the stored blocks that Open has left out. It returns when it has
// reached the genesis block or ctx has ended, and does not hold up other calls. After an error, the next call goes on
// at the same block. Only one call may run at a time.
func (l *Ledger) CheckOlderBlocks(ctx context.Context) error {
	c := &l.storedCheck
	for c.next.Height > 0 && ctx.Err() == nil {
		parent, b, err := c.readNext()
		if err != nil {
			return fmt.Errorf("check block %d against the rules of this program: %w", c.next.Height, err)
		}
		c.check(parent, b)
	}
	return nil
}

// BrokenRule returns the lowest stored block that is known to break a rule of the program, or nil. The block may have
// left the best chain since.
func (l *Ledger) BrokenRule() *BrokenRule { return l.storedCheck.found.Load() }
