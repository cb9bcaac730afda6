package recovery

import (
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// Directory is the data directory of a stopped node.
type Directory interface {
	Ledger() *ledger.Ledger
	Recover(chain.Recovery) error
}

// Adoption is a file that was checked against a directory.
type Adoption struct {
	Kept     uint64       // the height of the last block that stays, if GivenUp is not 0
	GivenUp  uint64       // how many final blocks the directory gives up
	From, To time.Time    // the timestamps of the first and the last of them
	Waiting  []chain.Hash // the transactions of the best chain that the file lacks; they go to the pool
	Reopens  bool         // the directory's ledger has ended, and goes on with the file

	dir      Directory
	recovery chain.Recovery
	blocks   []*chain.Block // that are not on the best chain yet
}

// Prepare checks the blocks of a file, and finds out what a directory gives up for them. It changes
// nothing. now is the time of the directory's clock.
func Prepare(d Directory, f *File, now time.Time) (*Adoption, error) {
	a, l := &Adoption{dir: d, recovery: f.Recovery}, d.Ledger()
	if adopted, ok := l.Rules().Recoveries[f.Block]; ok && adopted.Hash() == f.Hash() && l.Final().Seq >= f.Seq {
		return a, nil
	}
	a.Reopens = reopens(l, &f.Recovery)
	if len(f.Blocks) == 0 {
		return a, checkComplete(l, f)
	}
	blocks, err := f.decodeBlocks(l.Rules())
	if err != nil {
		return nil, err
	}
	if l.Final().Seq >= f.Seq {
		return nil, outdated(l, f)
	}
	if last := blocks[len(blocks)-1]; int64(last.Timestamp) > now.UnixMilli()+int64(l.Rules().Params.MaxAheadMS()) {
		return nil, fmt.Errorf("its last block is dated %s, but this clock shows %s: correct the clock that is wrong; if it was the other one, make a new file",
			TimeText(timeOf(last.Timestamp)), TimeText(now))
	}
	if a.blocks, err = newBlocks(l, blocks); err != nil {
		return nil, err
	}
	if len(a.blocks) == 0 {
		return a, checkComplete(l, f)
	}
	a.Kept = a.blocks[0].Height - 1
	if err := a.try(l); err != nil {
		return nil, err
	}
	return a, a.countLosses(l)
}

// outdated returns the error for a file that does not cover the decisions of a ledger.
func outdated(l *ledger.Ledger, f *File) error {
	advice := "see \"If a node refuses the file\" in lp2pnode help recovery"
	if _, next, err := l.FutureBlocks().LastDueBlock(); err == nil && next != nil {
		advice = "if the chain still stands still, make a new file on this node, and let all adopt that one; otherwise " + advice
	}
	return fmt.Errorf("the file ends at decision %d, but this node has decision %d: %s", f.Seq, l.Final().Seq, advice)
}

// checkComplete is for a file without a branch from the best chain. That is an error if final blocks
// are ahead of the clock, because these would stay. The hash does not show that first lines are missing.
func checkComplete(l *ledger.Ledger, f *File) error {
	due, _, err := l.FutureBlocks().LastDueBlock()
	if err != nil || due.Height >= l.Final().Height {
		return err
	}
	if stored, err := l.Store().Has(f.Block); err != nil || stored {
		return err
	}
	return fmt.Errorf("final block %d is ahead of this clock, and no block of the file replaces it: if the clock is right, the file is incomplete, so copy it again", due.Height+1)
}

// decodeBlocks returns the blocks of a file, if they lead to the block of its recovery.
func (f *File) decodeBlocks(rules *chain.Rules) ([]*chain.Block, error) {
	blocks, want := make([]*chain.Block, len(f.Blocks)), chain.Cursor{Height: f.Height, Hash: f.Block}
	for i, raw := range slices.Backward(f.Blocks) {
		b, err := rules.DecodeBlock(raw)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w: copy the file again, and check that it is for this chain", i+2, err)
		}
		if b.Cursor() != want {
			return nil, fmt.Errorf("line %d: want block %d %s, got block %d %s: the file is incomplete, so copy it again", i+2, want.Height, want.Hash, b.Height, b.Hash)
		}
		blocks[i], want = b, chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}
	}
	return blocks, nil
}

// newBlocks returns the blocks that lead from the best chain to the last of these. It returns none
// if the ledger lacks their parent: it then fetches them from its peers.
func newBlocks(l *ledger.Ledger, blocks []*chain.Block) ([]*chain.Block, error) {
	for len(blocks) > 0 {
		on, err := l.Store().OnBestChain(blocks[0].Cursor())
		if err != nil {
			return nil, err
		}
		if !on {
			break
		}
		blocks = blocks[1:]
	}
	for len(blocks) > 0 {
		parent := chain.Cursor{Height: blocks[0].Height - 1, Hash: blocks[0].PrevHash}
		if on, err := l.Store().OnBestChain(parent); err != nil || on {
			return blocks, err
		}
		if stored, err := l.Store().Has(parent.Hash); err != nil || !stored {
			return nil, err
		}
		b, err := l.Store().Block(parent.Hash)
		if err != nil {
			return nil, err
		}
		blocks = slices.Insert(blocks, 0, b)
	}
	return nil, nil
}

// try executes the blocks and the recovery in memory, so that a bad file gives up nothing.
func (a *Adoption) try(l *ledger.Ledger) error {
	b, err := branchAt(l, a.Kept)
	if err != nil {
		return err
	}
	b.rules.Recoveries = map[chain.Hash]chain.Recovery{a.recovery.Block: a.recovery}
	for _, block := range a.blocks {
		if err := b.add(block); err != nil {
			return err
		}
	}
	return nil
}

// countLosses compares the best chain with the new blocks.
func (a *Adoption) countLosses(l *ledger.Ledger) error {
	replaced := map[chain.Hash]bool{}
	for _, b := range a.blocks {
		for _, t := range b.Transactions {
			replaced[t.ID()] = true
		}
	}
	for height := a.Kept + 1; height <= l.Tip().Tip.Height; height++ {
		old, err := l.Store().BlockWithUndoData(height)
		if err != nil {
			return fmt.Errorf("read block %d: %w", height, err)
		}
		if height <= l.Final().Height {
			if a.GivenUp, a.To = a.GivenUp+1, timeOf(old.Block.Timestamp); a.GivenUp == 1 {
				a.From = a.To
			}
		}
		for _, t := range old.Block.Transactions {
			if !replaced[t.ID()] {
				a.Waiting = append(a.Waiting, t.ID())
			}
		}
	}
	return nil
}

// Apply adopts the recovery. The blocks that it gives up stay stored, as a side branch. If Apply is
// interrupted, the node casts no vote until the file is adopted again or peers have sent the rest.
// Adopting a file again changes nothing.
func (a *Adoption) Apply() error {
	if l := a.dir.Ledger(); len(a.blocks) > 0 {
		if err := l.Finality().Abandon(a.recovery, a.Kept); err != nil {
			return err
		}
		if _, err := l.AddBlocks(chain.Source{Origin: chain.FromImport}, a.blocks...); err != nil {
			return err
		}
	}
	return a.dir.Recover(a.recovery)
}
