package ledger

import (
	"errors"
	"slices"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
)

// keptPanics is for how many blocks the ledger remembers a panic. Those with the most work stay, so that cheap blocks
// cannot hide a better chain.
const keptPanics = 16

// RulePanic is a block that the ledger could not judge, because a rule of the embedding program has panicked.
type RulePanic struct {
	Block chain.Cursor
	Rule  string     // CheckHeader, CheckLink or CheckTransaction
	work  chain.Work // the most that headers have proved for a chain with the block
}

// rulePanics remembers such blocks. It is safe for concurrent use.
type rulePanics struct {
	mu     sync.Mutex
	byWork []RulePanic // the most work first; guarded by mu, and replaced instead of changed
}

func (r *rulePanics) list() []RulePanic {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byWork
}

// add remembers a block, or raises the work of one that it has.
func (r *rulePanics) add(p RulePanic) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []RulePanic
	for _, known := range r.byWork {
		if known.Block != p.Block {
			all = append(all, known)
		} else if known.work.Cmp(p.work) > 0 {
			p.work = known.work
		}
	}
	all = append(all, p)
	slices.SortStableFunc(all, func(a, b RulePanic) int { return b.work.Cmp(a.work) })
	r.byWork = all[:min(len(all), keptPanics)]
}

// notePanic remembers a block whose verification has ended in a panic, and returns why the block is not added. That is
// the same error, unless the block cannot be executed and is therefore invalid anyway. With mu held.
func (l *Ledger) notePanic(b *chain.Block, why error) error {
	panicked, ok := errors.AsType[*chain.RulePanicError](why)
	parent, err := l.verifier.storedState(b.PrevHash)
	if !ok || err != nil { // The parent of a block from gossip may not be stored yet. Sync brings the block again.
		return why
	}
	b, err = l.decodeBuiltBlock(b) // The ledger remembers by the block's hash what its execution shows.
	if err != nil {
		return err
	}
	isKnown := slices.ContainsFunc(l.panics.list(), func(p RulePanic) bool { return p.Block == b.Cursor() })
	if !isKnown { // Sync tries the block again and again, and its fork may be deep.
		_, err := l.accountsAfter(b.Cursor(), []stagedBlock{{Block: b}})
		if invalid, ok := errors.AsType[*branchError](err); ok {
			l.log.Warn("block breaks a rule", "hash", invalid.branch[0], "error", invalid.err)
			l.verifier.markBranchInvalid(invalid)
			return invalid
		}
	}
	panicked.Block = b.Cursor()
	l.NoteProvedWork(panicked, parent.Extend(&b.Header).Work)
	return why
}

// NoteProvedWork tells the ledger how much work headers have proved for the branch of a block at which a rule has
// panicked. The ledger itself sees nothing of that branch beyond the block.
func (l *Ledger) NoteProvedWork(panicked *chain.RulePanicError, work chain.Work) {
	if panicked.Block != (chain.Cursor{}) {
		l.panics.add(RulePanic{panicked.Block, panicked.Rule, work})
	}
}

// RulePanic returns the block of a better chain that the ledger cannot pass because a rule of the embedding program
// has panicked there, or nil. It does not wait for a block that is being added.
func (l *Ledger) RulePanic() *RulePanic {
	for _, p := range l.panics.list() {
		if p.work.Cmp(l.Tip().Work) <= 0 {
			break
		}
		isStored, _ := l.Has(p.Block.Hash) // The store reports its own damage.
		if !isStored && !l.verifier.invalid.Contains(p.Block.Hash) {
			return &p
		}
	}
	return nil
}
