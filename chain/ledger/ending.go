package ledger

import (
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// This file has the policy for the end of a ledger (protocol §12.14). An ended ledger holds nothing above its last
// block, neither blocks nor waiting transactions. Otherwise a withdrawal in such a block would give different statuses
// on different nodes, and a waiting record would stay pending for ever.

// WouldEnd reports whether a decision for a stored block would be the last one of the ledger. Without mu.
func (f *Finality) WouldEnd(c chain.Cursor) bool {
	after, err := f.scheduleAfter(c)
	return err == nil && ending.HasEnded(after.validators)
}

// awaitsLastBlock reports whether the vote to end the ledger has passed at the tip. With mu held.
func (l *Ledger) awaitsLastBlock() (bool, error) {
	if len(l.rules.Params.Validators) == 0 {
		return false, nil
	}
	tip := l.Tip().Tip
	validators, err := l.finality.validatorsAfterLocked(tip.Cursor())
	return ending.HasEnded(validators), err
}

// endedError refuses something because the ledger has ended. It matches ending.ErrEnded and its kind.
type endedError struct{ ended, kind error }

func (e endedError) Error() string { return e.ended.Error() }

func (e endedError) Unwrap() []error { return []error{e.ended, e.kind} }

// refuseBlocks returns nil unless the ledger has ended. Its error is one of policy, because the blocks are valid: their
// sender may not have the last decision yet, or may have adopted a recovery that reopens the ledger.
func (l *Ledger) refuseBlocks() error {
	if err := ending.Err(l); err != nil {
		return endedError{err, chain.ErrPolicy}
	}
	return nil
}

// refuseTransactions returns nil unless the ledger has ended. Its error breaks the rule writer, which clients
// take as final.
func (l *Ledger) refuseTransactions() error {
	if err := ending.Err(l); err != nil {
		return endedError{err, chain.InvalidState(chain.RuleWriter, "a ledger that takes records", "one that has ended")}
	}
	return nil
}

// trimStep is how many blocks trimToEnd reverts in one batch. A store can have very many above the end, because
// the releases that did not know the end added one every few seconds.
const trimStep = 1000

// trimToEnd removes what a store has above the end, after a crash or from a release that did not know the end.
// It does nothing unless the ledger has ended. After a crash between its batches, the next start continues. Nobody else
// may use the ledger.
func (l *Ledger) trimToEnd() error {
	if !ending.Holds(l) {
		return nil
	}
	last := l.Final().Height
	for l.Tip().Tip.Height > last && !l.store.ReadOnly() {
		height := l.Tip().Tip.Height
		err := l.revertTo(height-min(height-last, trimStep), chain.Source{Origin: chain.FromFinality})
		if err != nil {
			return unlessDamaged(fmt.Errorf("revert the blocks above the last one, block %d: %w", last, err))
		}
	}
	return l.txs.dropAll()
}

// dropAll empties the pool and its copy on disk. With mu held.
func (p *Transactions) dropAll() error {
	return p.deleteRows(p.unsaved.forget(p.pool.DropAll()...)...)
}

// errImportEnded stops an import at the end of the ledger. An export has more blocks if it comes from a release
// that did not know the end.
var errImportEnded = errors.New("the import has reached the last block")

// passEnd is called before an import adds blocks. If the ledger has ended, only a recovery that follows in the export can
// continue it. That recovery is adopted before its block is stored, because an ended ledger takes no block.
func (r *decisionReader) passEnd() error {
	if !ending.Holds(r.ledger) {
		return nil
	}
	if r.next == nil || r.next.Recovery == nil {
		return errImportEnded
	}
	return r.atLine(r.adopt(r.next.Recovery))
}
