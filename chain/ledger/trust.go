package ledger

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// trustedBlock is a block that the operator knows to be final.
type trustedBlock struct {
	chain.Cursor
	validators chain.Validators // after it; nil until it is executed
}

// Trust drops the decisions whose blocks are not final yet, and names a block that the next ones
// lead through. Until that block is final, a decision that does not fit the chain is dropped and
// is no conflict, because former validators may have signed it (protocol §12.7).
func (f *Finality) Trust(c chain.Cursor) {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	if c.Height > 0 && c != f.trusted.Cursor {
		f.trusted = trustedBlock{Cursor: c}
	}
	f.dropDecisions()
}

func (f *Finality) dropDecisions() {
	f.decisions = nil
	f.ledger.certified.Store(nil)
}

// noteExecuted keeps the validators after the trusted block. Later, the ledger would have to undo
// all blocks above it to find them. With mu held.
func (f *Finality) noteExecuted(hash chain.Hash, after chain.Accounts) {
	if hash == f.trusted.Hash {
		f.trusted.validators, _ = chain.ReadValidators(after) // fitsTrusted reads them again if this fails
	}
}

// fitsTrusted reports whether a third of the validators after the trusted block have signed a
// decision, if it is the first one above that block. With mu held.
func (f *Finality) fitsTrusted(d *chain.Handover) (ok bool, err error) {
	t := &f.trusted
	if f.ledger.Final().Height >= t.Height || d.Block().Height <= t.Height || d.Certificate == nil {
		return true, nil
	}
	if t.validators == nil {
		t.validators, err = f.validatorsAfterLocked(t.Cursor)
	}
	return err == nil && 3*d.Certificate.Power(t.validators) >= t.validators.Total(), err
}

// refuse handles a decision that does not fit the chain. With mu held.
func (f *Finality) refuse(d *chain.Handover) error {
	if f.ledger.Final().Height >= f.trusted.Height {
		return f.saveConflict(d)
	}
	f.dropDecisions()
	return fmt.Errorf("%w: decision %d does not fit the trusted block %d", chain.ErrPolicy, d.After().Seq, f.trusted.Height)
}
