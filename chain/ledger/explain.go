package ledger

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// maxUnwound is how many blocks Explain undoes or executes for a block on a side branch.
// No block is added meanwhile.
const maxUnwound = 100

// Explain runs every rule on the canonical bytes of a block or a transaction: a block on
// its parent, which must be known; a transaction where it is on the best chain, or else at
// the tip. It changes nothing. The error is this node's own fault, or matches
// chain.ErrPolicy for a block too far from the best chain.
func (l *Ledger) Explain(raw []byte) ([]chain.RuleResult, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := explainer{l}
	if !bytes.Contains(raw, []byte(`,"transactions":[`)) {
		return e.explainTransaction(raw)
	}
	early := false
	results, err := l.rules.ExplainBlock(raw, func(h *chain.Header) (parent chain.State, accounts chain.Accounts, err error) {
		early = l.verifier.checkClock(h) != nil
		if err := e.checkNear(h.PrevHash); err != nil {
			return parent, nil, err
		}
		if parent, err = l.verifier.storedState(h.PrevHash); err != nil {
			return parent, nil, err
		}
		on, err := l.store.OnBestChain(h.Cursor())
		if err != nil {
			return parent, nil, err
		}
		if on {
			accounts, err = e.accountsBefore(h.Hash)
		} else {
			accounts, err = e.accountsAfter(parent.Tip.Cursor())
		}
		return parent, accounts, err
	})
	if early {
		results = append(results, chain.RuleResult{Rule: chain.RuleTimestamp, Want: fmt.Sprintf("at most %d ms ahead of this clock", l.rules.Params.MaxAheadMS()), Got: "more: it is accepted later"})
	}
	if err != nil || !areAllOK(results) {
		return results, err
	}
	b, err := l.rules.DecodeBlock(raw)
	if err != nil {
		return results, err
	}
	if isStored, err := l.Has(b.Hash); isStored || err != nil {
		return results, err
	}
	parent, err := l.store.BlockInfo(b.PrevHash)
	if err != nil {
		return results, err
	}
	return explainOwn(results, l.own.checkBlock(&parent.Header, b))
}

func areAllOK(results []chain.RuleResult) bool {
	return !slices.ContainsFunc(results, func(r chain.RuleResult) bool { return !r.OK })
}

// explainer finds the accounts on which Explain runs the rules.
type explainer struct{ ledger *Ledger }

// checkNear refuses a block of a long side branch without walking down all of it, as the other steps would.
func (e explainer) checkNear(hash chain.Hash) error {
	for range maxUnwound + 1 {
		info, err := e.ledger.store.BlockInfo(hash)
		if err != nil {
			return nil // storedState reports it
		}
		if on, err := e.ledger.store.OnBestChain(info.Header.Cursor()); on || err != nil {
			return err
		}
		hash = info.Header.PrevHash
	}
	return fmt.Errorf("%w: its parent is more than %d blocks from the tip of the best chain: want at most %[2]d", chain.ErrPolicy, maxUnwound)
}

// accountsAfter returns the accounts after a block that is not far from the best chain. With
// mu held.
func (e explainer) accountsAfter(at chain.Cursor) (chain.Accounts, error) {
	branch, fork, err := e.ledger.branchTo(at, nil)
	if err != nil {
		return nil, err
	}
	if far := int(e.ledger.Tip().Tip.Height-fork.Height) + len(branch); far > maxUnwound {
		return nil, fmt.Errorf("%w: block %d is %d blocks from the tip of the best chain: want at most %d", chain.ErrPolicy, at.Height, far, maxUnwound)
	}
	// Unlike a reorg, this keeps only one block in memory at a time.
	accounts := newOverlay(e.ledger.accounts.get)
	for height := e.ledger.Tip().Tip.Height; height > fork.Height; height-- {
		reverted, err := e.ledger.store.BlockWithUndoData(height)
		if err != nil {
			return nil, err
		}
		accounts.undo(reverted.Diff)
	}
	for _, hash := range branch {
		b, err := e.ledger.store.Block(hash)
		if err != nil {
			return nil, err
		}
		diff, err := e.ledger.rules.VerifyAndExecute(b, accounts.get)
		if err != nil {
			return nil, fmt.Errorf("execute block %s: %w", hash, err)
		}
		accounts.apply(diff)
	}
	return accounts.get, nil
}

// explainTransaction is Explain for a transaction. With mu held.
func (e explainer) explainTransaction(raw []byte) ([]chain.RuleResult, error) {
	t, err := e.ledger.rules.DecodeTransaction(slices.Clone(raw))
	if err != nil {
		return e.ledger.rules.ExplainTransaction(raw, e.ledger.store.Account)
	}
	b, at, err := findTransaction(e.ledger.store, t.ID())
	if errors.Is(err, store.ErrNotFound) {
		results, err := e.ledger.rules.ExplainTransaction(raw, e.ledger.store.Account)
		return explainOwn(results, cmp.Or(err, e.ledger.txs.checkOwn(chain.Source{}, t)))
	}
	if err != nil {
		return nil, err
	}
	before, err := e.accountsBefore(b.Hash)
	if err != nil {
		return nil, err
	}
	accounts := e.ledger.rules.NewOverlay(before, b.Height)
	for _, earlier := range b.Transactions[:at.Index] {
		if err := accounts.Apply(earlier); err != nil {
			return nil, fmt.Errorf("transaction %s before it: %w", earlier.ID(), err)
		}
	}
	return e.ledger.rules.ExplainTransaction(raw, accounts.Get)
}

// accountsBefore returns the accounts before a block of the best chain, as far as it changed
// them.
func (e explainer) accountsBefore(hash chain.Hash) (chain.Accounts, error) {
	diff, err := e.ledger.store.UndoData(hash)
	if err != nil {
		return nil, fmt.Errorf("read undo data of block %s: %w", hash, err)
	}
	accounts := newOverlay(e.ledger.store.Account)
	accounts.undo(diff)
	return accounts.get, nil
}
