package ledger

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// branchError is the error of a branch that cannot be executed.
type branchError struct {
	branch []chain.Hash // from the invalid block to the branch's tip
	err    error        // matches chain.ErrInvalidState, or chain.ErrInvalid for a timestamp between slots or a rule of the program
}

func (e *branchError) Error() string { return fmt.Sprintf("block %s: %v", e.branch[0], e.err) }

func (e *branchError) Unwrap() error { return e.err }

// accountsAfter returns the accounts after a block of any branch, stored or staged, and leaves the best chain as it is.
// A side branch grows block by block, so it remembers what each of its blocks has changed. With mu held.
func (l *Ledger) accountsAfter(to chain.Cursor, staged []stagedBlock) (*overlay, error) {
	branch, from, err := l.branchTo(to, staged)
	if err != nil {
		return nil, err
	}
	accounts, err := l.accountsAt(from.Height)
	if err != nil {
		return nil, err
	}
	for len(branch) > 0 && find(staged, branch[0]) == nil {
		diff, isExecuted := l.sideDiffs.Get(branch[0])
		if !isExecuted {
			break
		}
		accounts.apply(diff)
		from = chain.Cursor{Height: from.Height + 1, Hash: branch[0]}
		branch = branch[1:]
	}
	executed, err := l.executeBranch(branch, from, accounts, staged)
	for _, e := range executed {
		l.sideDiffs.Add(e.Block.Hash, e.Diff)
	}
	return accounts, err
}

// keptSideDiffs is for how many blocks of side branches the ledger remembers what they have changed.
const keptSideDiffs = 32

// veryDeepReorg is the number of reverted and applied blocks above which a reorg is announced before it begins.
const veryDeepReorg = 10_000

// prepareSwitch returns the changes that lead from the tip to another block, stored or staged. The caller commits them, and
// calls done afterwards. The ledger does nothing else meanwhile, which can take minutes, so a very deep reorg is announced,
// unless the user is importing blocks. With mu held.
func (l *Ledger) prepareSwitch(origin chain.Origin, to chain.Cursor, staged []stagedBlock) (batch store.Batch, done func(), err error) {
	done = func() {}
	branch, fork, err := l.branchTo(to, staged)
	if err != nil {
		return batch, done, err
	}
	reverts := l.Tip().Tip.Height - fork.Height
	isDeep := reverts > 0 && reverts+uint64(len(branch)) > veryDeepReorg
	if isDeep && origin != chain.FromImport {
		l.log.Warn("beginning a very deep reorg, which may take minutes and much memory", "reverts", reverts, "applies", len(branch),
			"fix", "if the node cannot finish, stop it, move only its chain directory away and restart it, which abandons the transactions of the old branch")
	}
	if isDeep && l.makeRoom != nil {
		done = l.makeRoom()
	}
	if batch.Revert, err = l.blocksAbove(fork.Height); err != nil {
		return batch, done, err
	}
	accounts := newOverlay(l.accounts.get)
	for _, r := range batch.Revert {
		accounts.undo(r.Diff)
	}
	batch.Apply, err = l.executeBranch(branch, fork, accounts, staged)
	return batch, done, err
}

// executeBranch executes the blocks that follow one block, and changes the accounts after that block accordingly. With
// an error, it returns the blocks that it has executed until then. With mu held.
func (l *Ledger) executeBranch(branch []chain.Hash, from chain.Cursor, accounts *overlay, staged []stagedBlock) ([]store.ConnectedBlock, error) {
	blocks, err := readInHashOrder(branch, func(hash chain.Hash) (*chain.Block, error) { return l.block(hash, staged) })
	if err != nil {
		return nil, err
	}
	at, err := l.StateAt(from.Hash)
	if err != nil {
		return nil, err
	}
	executed := make([]store.ConnectedBlock, 0, len(branch))
	history := at.History()
	parent := &at.Tip
	for i, hash := range branch {
		b := blocks[i]
		// A plain node or an earlier version of the program may have stored the block. Only a refusal counts against it, as
		// on the stored best chain. A panic keeps only new blocks out, and would otherwise hold up a decision of the validators.
		if find(staged, hash) == nil {
			if err := l.own.checkBlock(parent, b); errors.Is(err, chain.ErrInvalid) {
				return executed, &branchError{branch[i:], err}
			}
		}
		parent = &b.Header
		diff, err := l.rules.VerifyAndExecute(b, accounts.get)
		if errors.Is(err, chain.ErrInvalidState) || errors.Is(err, chain.ErrInvalid) {
			return executed, &branchError{branch[i:], err}
		}
		if err != nil {
			return executed, fmt.Errorf("execute block %s: %w", hash, err)
		}
		accounts.apply(diff)
		l.finality.noteExecuted(hash, accounts.get)
		var nodes []merkle.Node
		history, nodes = history.Append(hash[:])
		executed = append(executed, store.ConnectedBlock{Block: b, Diff: diff, Nodes: nodes})
	}
	return executed, nil
}

// revertTo reverts the blocks of the best chain above a height. They stay stored. With mu held.
func (l *Ledger) revertTo(height uint64, src chain.Source) error {
	hash, err := l.store.HashAt(height)
	if err != nil {
		return err
	}
	to, err := l.StateAt(hash)
	if err != nil {
		return err
	}
	reverted, err := l.blocksAbove(height)
	if err != nil {
		return err
	}
	return l.commit(src, store.Batch{Revert: reverted}, to)
}

// branchTo returns the blocks that lead to a block from the best chain, lowest first, and
// the last block that both chains have. With mu held.
func (r *Reader) branchTo(to chain.Cursor, staged []stagedBlock) (branch []chain.Hash, fork chain.Cursor, err error) {
	fork = to
	// A block that is not stored cannot be on the best chain. Parents are staged first, so one pass finds all such blocks.
	for _, s := range slices.Backward(staged) {
		if s.Hash == fork.Hash && !s.stored {
			branch = append(branch, fork.Hash)
			fork = chain.Cursor{Height: fork.Height - 1, Hash: s.PrevHash}
		}
	}
	for {
		on, err := r.store.OnBestChain(fork)
		if err != nil {
			return nil, fork, err
		}
		if on {
			slices.Reverse(branch)
			return branch, fork, nil
		}
		branch = append(branch, fork.Hash)
		info, err := r.store.BlockInfo(fork.Hash)
		if err != nil {
			return nil, fork, fmt.Errorf("read header of %s: %w", fork.Hash, err)
		}
		fork = chain.Cursor{Height: fork.Height - 1, Hash: info.Header.PrevHash}
	}
}

// block returns a block that is known to be staged or stored. The caller must not change it.
func (l *Ledger) block(hash chain.Hash, staged []stagedBlock) (*chain.Block, error) {
	if s := find(staged, hash); s != nil {
		return s.Block, nil
	}
	if b := l.undecided.block(hash); b != nil {
		return b, nil
	}
	return l.store.Block(hash)
}

// commit makes a batch durable, then updates the tip and the pool and notifies. With mu held.
func (l *Ledger) commit(src chain.Source, batch store.Batch, best chain.State) error {
	if len(batch.Put)+len(batch.Revert)+len(batch.Apply) == 0 && batch.Decision == nil {
		return nil
	}
	batch.At, batch.Source = l.now(), src
	if err := l.store.Commit(batch); err != nil {
		return err
	}
	if l.onStored != nil {
		for _, b := range batch.Put {
			l.onStored(b.Block)
		}
	}
	for _, applied := range batch.Apply {
		l.lastApplied = applied.Block
		if len(applied.Block.Transactions) > 0 {
			l.lastFull = applied.Block
		}
	}
	l.notePairs(&batch)
	if batch.Decision != nil {
		l.finality.setFinal(batch.Decision)
	}
	if l.rules.Params.HasSchedule() {
		l.undecided.update(batch.Put, l.Final().Height)
	}
	old := l.Tip().Tip
	best.Final = l.Final().Cursor
	l.tip.Store(&best)
	l.notePace(&old, &batch)
	if len(batch.Revert)+len(batch.Apply) > 0 {
		l.accounts.update(batch)
		if err := l.noteRulesVersion(); err != nil {
			l.log.Error("cannot read the rules in force", "error", err)
		}
		l.txs.updatePool(batch)
		l.templates.stale.Notify()
		l.noteChange(old, batch)
	}
	if ending.Holds(l) {
		if err := l.txs.dropAll(); err != nil { // The next start tries again.
			l.log.Error("cannot update the waiting transactions on disk", "error", err)
		}
	}
	l.changed.Notify()
	return nil
}

// accounts are the accounts at the tip. They keep recent ones in memory, because a read
// from the store unpacks a whole block of rows.
type accounts struct {
	store  *store.Store
	recent lru.Cache[chain.Address, chain.Account]
}

const keptAccounts = 1 << 15 // about 6 MB

// get implements chain.Accounts.
func (c *accounts) get(a chain.Address) (chain.Account, error) {
	if now, ok := c.recent.Get(a); ok {
		return now, nil
	}
	now, err := c.store.Account(a)
	if err == nil {
		c.recent.Add(a, now)
	}
	return now, err
}

// update applies a committed batch.
func (c *accounts) update(batch store.Batch) {
	if len(batch.Revert) > 0 {
		c.recent.Purge()
	}
	for _, applied := range batch.Apply {
		for _, d := range applied.Diff {
			c.recent.Add(d.Address, d.New)
		}
	}
}

// overlay is a view of accounts with changes on top.
type overlay struct {
	base    chain.Accounts
	changed map[chain.Address]chain.Account
}

func newOverlay(base chain.Accounts) *overlay {
	return &overlay{base: base, changed: map[chain.Address]chain.Account{}}
}

func (o *overlay) get(a chain.Address) (chain.Account, error) {
	if acc, ok := o.changed[a]; ok {
		return acc, nil
	}
	return o.base(a)
}

func (o *overlay) apply(diff chain.Diff) {
	if len(o.changed) == 0 {
		o.changed = make(map[chain.Address]chain.Account, len(diff))
	}
	for _, c := range diff {
		o.changed[c.Address] = c.New
	}
}

func (o *overlay) undo(diff chain.Diff) {
	for _, c := range diff {
		o.changed[c.Address] = c.Old
	}
}

// contains reports whether the chain that ends in tip contains a block.
func (r *Reader) contains(tip, c chain.Cursor, staged []stagedBlock) (bool, error) {
	if c.Height == 0 || tip.Height < c.Height {
		return c.Height == 0, nil // all chains have the same genesis
	}
	branch, fork, err := r.branchTo(tip, staged)
	if err != nil || fork.Height < c.Height {
		return slices.Contains(branch, c.Hash), err
	}
	return r.store.OnBestChain(c)
}
