package ledger

import (
	"fmt"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Limits of the blocks that are kept until they are due. Sync fetches the others later.
const (
	maxFutureBlocks = 64
	maxFutureBytes  = 4 << 20 // canonical; one block may have more
	maxFutureWait   = 10 * time.Minute
)

// FutureBlocks keeps blocks whose timestamps are too far ahead of the clock until they are
// due, and reverts such blocks after the clock was set back. It is safe for concurrent use.
type FutureBlocks struct {
	ledger *Ledger

	mu     sync.Mutex
	blocks []futureBlock // by due; guarded by mu
	bytes  int           // guarded by mu
}

// FutureBlocks returns the part of the ledger that handles blocks ahead of the clock.
func (l *Ledger) FutureBlocks() *FutureBlocks { return &l.future }

type futureBlock struct {
	*chain.Block
	src chain.Source
	due time.Time
}

// add keeps a block, and reports whether it did. If there are too many, those that are due
// last are dropped.
func (f *FutureBlocks) add(src chain.Source, b *chain.Block, due time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.ContainsFunc(f.blocks, func(o futureBlock) bool { return o.Hash == b.Hash }) {
		return false
	}
	at := sort.Search(len(f.blocks), func(i int) bool { return f.blocks[i].due.After(due) })
	f.blocks = slices.Insert(f.blocks, at, futureBlock{b, src, due})
	f.bytes += len(b.Raw())
	for len(f.blocks) > maxFutureBlocks || len(f.blocks) > 1 && f.bytes > maxFutureBytes {
		last := len(f.blocks) - 1
		f.bytes -= len(f.blocks[last].Raw())
		f.blocks = slices.Delete(f.blocks, last, last+1)
	}
	return at < len(f.blocks)
}

// take removes and returns the first block if it is due. Otherwise it returns when it is.
func (f *FutureBlocks) take(now time.Time) (b *chain.Block, src chain.Source, next time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.blocks) == 0 {
		return nil, chain.Source{}, time.Time{}
	}
	first := f.blocks[0]
	if now.Before(first.due) {
		return nil, chain.Source{}, first.due
	}
	f.blocks = slices.Delete(f.blocks, 0, 1)
	f.bytes -= len(first.Raw())
	return first.Block, first.src, time.Time{}
}

// Len returns how many blocks are kept until they are due.
func (f *FutureBlocks) Len() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.blocks)
}

// DueBlock removes and returns a block that CheckBlock refused because it was early, and
// that can be checked again now. If there is none, b is nil, and next says when the
// next one is due (zero: none is kept). Changed is closed when that becomes earlier.
func (l *Ledger) DueBlock() (b *chain.Block, src chain.Source, next time.Time) {
	return l.future.take(l.now())
}

// LastDueBlock returns the newest block of the best chain that is not too far ahead of
// this clock (protocol §7), and the block after it. next is nil if there is none.
// Otherwise the clock was set back after the tip was accepted.
func (f *FutureBlocks) LastDueBlock() (due chain.Header, next *chain.Header, err error) {
	tip := f.ledger.Tip().Tip
	if f.ledger.verifier.checkClock(&tip) == nil {
		return tip, nil, nil
	}
	height := sort.Search(int(tip.Height), func(i int) bool { // timestamps rise
		h, readErr := f.ledger.store.HeaderAt(uint64(i) + 1)
		if readErr != nil {
			err = readErr
			return false
		}
		return f.ledger.verifier.checkClock(&h) != nil
	})
	if err != nil {
		return due, nil, err
	}
	if due, err = f.ledger.store.HeaderAt(uint64(height)); err != nil {
		return due, nil, err
	}
	after, err := f.ledger.store.HeaderAt(uint64(height) + 1)
	return due, &after, err
}

// revertStep is how many blocks Revert reverts in one batch.
const revertStep = 32

// Revert reverts the blocks of the best chain that are too far ahead of this
// clock, because other nodes do not accept them. It keeps final and pinned blocks, and deletes nothing. The blocks stay
// as a side branch, and their transactions wait again. When their time has come, the
// ledger returns to them if they still have the most work.
func (f *FutureBlocks) Revert() error {
	for {
		if more, err := f.revertBatch(); err != nil || !more {
			return err
		}
	}
}

// revertBatch reverts at most revertStep blocks, and reports whether there may be
// more.
func (f *FutureBlocks) revertBatch() (more bool, err error) {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	if err := f.ledger.WritesPaused(); err != nil {
		return false, err
	}
	due, next, err := f.LastDueBlock()
	if next == nil || err != nil {
		return false, err
	}
	old := f.ledger.Tip().Tip
	pinned, _ := f.ledger.Pin()
	lowest := max(due.Height, f.ledger.Final().Height, pinned.Height)
	if old.Height <= lowest {
		return false, nil
	}
	record, err := f.ledger.store.BlockInfo(old.Hash)
	if err != nil {
		return false, fmt.Errorf("read header %s: %w", old.Hash, err)
	}
	tip, err := f.ledger.store.Block(old.Hash)
	if err != nil {
		return false, fmt.Errorf("read block %s: %w", old.Hash, err)
	}
	if err := f.ledger.revertTo(max(lowest, old.Height-min(old.Height, revertStep)), record.Source); err != nil {
		return false, err
	}
	f.add(record.Source, tip, f.ledger.verifier.dueAt(&old))
	f.ledger.changed.Notify()
	return true, nil
}
