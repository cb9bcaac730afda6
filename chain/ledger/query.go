package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// Locator lists hashes of the best chain for protocol §8: the last 10 from the
// tip, then doubling steps, ending in genesis.
func (r *Reader) Locator() ([]chain.Hash, error) {
	tip := r.Tip().Tip
	hashes := []chain.Hash{tip.Hash}
	step := uint64(1)
	for height := tip.Height; height > 0; {
		height -= min(step, height)
		hash, err := r.store.HashAt(height)
		if errors.Is(err, store.ErrNotFound) {
			continue // a reorg to a shorter chain with more work
		}
		if err != nil {
			return nil, fmt.Errorf("locator: %w", err)
		}
		hashes = append(hashes, hash)
		if len(hashes) >= 10 {
			step *= 2
		}
	}
	return hashes, nil
}

// RawHeadersAfter returns at most limit headers of the best chain, ascending,
// after the first locator hash that is on it, or after genesis (protocol §8).
func (r *Reader) RawHeadersAfter(locator []chain.Hash, limit int) ([][]byte, error) {
	from := uint64(0)
	for _, hash := range locator {
		info, err := r.store.BlockInfo(hash)
		if errors.Is(err, store.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read header of %s: %w", hash, err)
		}
		on, err := r.store.OnBestChain(info.Header.Cursor())
		if err != nil {
			return nil, err
		}
		if on {
			from = info.Header.Height
			break
		}
	}
	hashes, err := r.store.Hashes(from+1, limit)
	if err != nil {
		return nil, fmt.Errorf("read heights from %d: %w", from+1, err)
	}
	headers := make([][]byte, len(hashes))
	for i, hash := range hashes {
		if headers[i], err = r.store.RawHeader(hash); err != nil {
			return nil, fmt.Errorf("read header of %s: %w", hash, err)
		}
	}
	return headers, nil
}

// ErrUnknownCursor is the error of Since for a block that this node never had.
var ErrUnknownCursor = errors.New("unknown cursor: no such block was ever on this node")

// Since returns what happened to the best chain since a cursor, at most n steps, reverted
// blocks first, and the cursor after them. Its error matches ErrUnknownCursor if the cursor
// was never here.
func (r *Reader) Since(c chain.Cursor, n int) ([]chain.Step, chain.Cursor, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var steps []chain.Step
	add := func(hash chain.Hash, revert bool) error {
		b, err := r.store.Block(hash)
		if err != nil {
			return fmt.Errorf("read block %s: %w", hash, err)
		}
		steps = append(steps, chain.Step{Revert: revert, Block: b})
		return nil
	}
	at := c
	for len(steps) < n {
		on, err := r.store.OnBestChain(at)
		if err != nil {
			return nil, c, err
		}
		if on {
			break
		}
		if err := add(at.Hash, true); errors.Is(err, store.ErrNotFound) || err == nil && steps[len(steps)-1].Block.Height != at.Height {
			return nil, c, ErrUnknownCursor
		} else if err != nil {
			return nil, c, err
		}
		at = chain.Cursor{Height: at.Height - 1, Hash: steps[len(steps)-1].Block.PrevHash}
	}
	hashes, err := r.store.Hashes(at.Height+1, n-len(steps))
	if err != nil {
		return nil, c, fmt.Errorf("read heights from %d: %w", at.Height+1, err)
	}
	for _, hash := range hashes {
		if err := add(hash, false); err != nil {
			return nil, c, err
		}
		at = chain.Cursor{Height: at.Height + 1, Hash: hash}
	}
	return steps, at, nil
}

// The errors of Receipt.
var (
	// ErrNotIncluded means that no block of the best chain holds the transaction.
	ErrNotIncluded = errors.New("not in the chain")
	// ErrNoHistory means that the transaction is in the tip block. The next block completes
	// the receipt (protocol §9).
	ErrNoHistory = errors.New("in the newest block, the receipt is complete with the next one")
)

// receiptDepth is how many blocks follow the tip of a receipt, if the chain has them. A short
// reorg removes the newest blocks, and with them the receipts that lead to one of them.
const receiptDepth = 5

// Receipt returns the receipt of a transaction against the last final block, with the proof that
// it is final (protocol §12.8). While the transaction is not below a final block, the receipt
// leads to a recent one (protocol §9). Errors match ErrNotIncluded or ErrNoHistory, or are this
// node's own fault.
func (r *Reader) Receipt(id chain.Hash) (*chain.Receipt, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b, at, err := r.transaction(id)
	if errors.Is(err, store.ErrNotFound) {
		return nil, fmt.Errorf("transaction %s: %w", id, ErrNotIncluded)
	}
	if err != nil {
		return nil, err
	}
	newest := r.Tip().Tip.Height
	if at.Height >= newest {
		return nil, fmt.Errorf("transaction %s: %w", id, ErrNoHistory)
	}
	height := max(at.Height+1, newest-min(newest, receiptDepth))
	finality, err := r.store.Finality().Proof()
	if err != nil {
		return nil, err
	}
	if finality != nil && finality.Certificate.Height > at.Height {
		height = finality.Certificate.Height
	} else {
		finality = nil
	}
	tip, err := r.store.HeaderAt(height)
	if err != nil {
		return nil, err
	}
	history, err := merkle.Proof(at.Height, tip.Height, func(level uint, index uint64) (merkle.Hash, error) {
		hash, err := r.store.HistoryNode(level, index)
		return hash, err
	})
	if err != nil {
		return nil, fmt.Errorf("prove block %d: %w", at.Height, err)
	}
	receipt, err := chain.NewReceipt(b, at.Index, tip, history)
	if err != nil || finality == nil {
		return receipt, err
	}
	receipt.Finality = finality
	if len(receipt.Canonical()) > chain.MaxReceiptBytes { // the validators changed hundreds of times
		receipt.Finality = nil
	}
	return receipt, nil
}

// transaction returns the block of the best chain that holds a transaction, and where. Its
// error matches store.ErrNotFound if there is none.
func (r *Reader) transaction(id chain.Hash) (*chain.Block, store.Location, error) {
	at, err := r.store.Transaction(id)
	if err != nil {
		return nil, at, fmt.Errorf("look for transaction %s: %w", id, err)
	}
	b, err := r.store.Block(at.Block)
	if err == nil && at.Index >= uint64(len(b.Transactions)) {
		err = fmt.Errorf("it has %d transactions, the index points at number %d", len(b.Transactions), at.Index)
	}
	if err != nil {
		return nil, at, fmt.Errorf("read block %s: %v", at.Block, err) // it must be there
	}
	return b, at, nil
}

// TxState is the state of a transaction on this node.
type TxState string

// The states.
const (
	TxPending  TxState = "pending"  // in the pool
	TxIncluded TxState = "included" // in a block of the best chain
	TxReplaced TxState = "replaced" // by another transaction with its sender and nonce
	TxExpired  TxState = "expired"  // it left the pool: too old, too cheap, or no longer valid
	TxUnknown  TxState = "unknown"  // never here, or forgotten
)

// TxStatus describes where a transaction is.
type TxStatus struct {
	State       TxState
	Transaction *chain.Transaction // nil unless pending or included

	Waiting  bool // pending, behind a gap in its sender's nonces
	Position int  // pending and not waiting: how many would be mined before it

	Location      store.Location // included
	Confirmations uint64         // included: blocks from its own to the tip, both counted

	By     chain.Hash // replaced: the other transaction, if it is known
	Detail string     // replaced or expired: why, and what to do
}

// Status returns the state of a transaction. It is not an error if it is unknown. Unless
// it is on its way from the pool to a block, or in neither, this does not wait for a block
// that is being added.
func (p *Transactions) Status(id chain.Hash) (TxStatus, error) {
	status, err := p.status(id)
	if err != nil || status.State == TxPending || status.State == TxIncluded {
		return status, err
	}
	p.ledger.mu.Lock()
	defer p.ledger.mu.Unlock()
	return p.status(id)
}

func (p *Transactions) status(id chain.Hash) (TxStatus, error) {
	t, at, err := p.ledger.store.IncludedTransaction(id)
	if err == nil {
		tip := max(p.ledger.Tip().Tip.Height, at.Height) // the tip is updated after the store
		return TxStatus{State: TxIncluded, Transaction: t, Location: at, Confirmations: tip - at.Height + 1}, nil
	}
	if !errors.Is(err, store.ErrNotFound) {
		return TxStatus{}, fmt.Errorf("read transaction %s: %w", id, err)
	}
	if e, ok := p.pool.Get(id); ok {
		position, _ := p.pool.Position(id)
		return TxStatus{State: TxPending, Transaction: e.Transaction, Waiting: e.Waiting, Position: position}, nil
	}
	removal, _ := p.pool.Removal(id)
	switch removal.Reason {
	case mempool.RemovedReplaced:
		return TxStatus{State: TxReplaced, By: removal.By, Detail: "another transaction has its sender and nonce; to have both, send this one again with the next nonce"}, nil
	case mempool.RemovedExpired:
		return TxStatus{State: TxExpired, Detail: "it waited too long for a block; send it again with a higher fee"}, nil
	case mempool.RemovedEvicted:
		return TxStatus{State: TxExpired, Detail: "the pool was full; send it again with a higher fee"}, nil
	case mempool.RemovedInvalid:
		if removal.Why != "" {
			return TxStatus{State: TxExpired, Detail: "the register no longer accepts this order: " + removal.Why}, nil
		}
		return TxStatus{State: TxExpired, Detail: "its sender's balance no longer pays for it; send it again when the balance does"}, nil
	}
	return TxStatus{State: TxUnknown}, nil
}

// AccountInfo is an account at the tip, with its transactions in the pool.
type AccountInfo struct {
	chain.Account
	NextNonce uint64 // of the sender's next transaction, after those in the pool
	Pending   int    // the sender's transactions in the pool
}

// Account returns an account. It is zero if it was never used.
func (l *Ledger) Account(a chain.Address) (AccountInfo, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	account, err := l.accounts.get(a)
	if err != nil {
		return AccountInfo{}, fmt.Errorf("read account %s: %w", a, err)
	}
	pending, next := l.txs.pool.Sender(a, account)
	return AccountInfo{Account: account, NextNonce: next, Pending: pending}, nil
}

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
	return results, err
}

// explainer finds the accounts on which Explain runs the rules.
type explainer struct{ ledger *Ledger }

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
	_, accounts, err := e.ledger.reorgTo(at, nil)
	return accounts.get, err
}

// explainTransaction is Explain for a transaction. With mu held.
func (e explainer) explainTransaction(raw []byte) ([]chain.RuleResult, error) {
	t, err := e.ledger.rules.DecodeTransaction(slices.Clone(raw))
	if err != nil {
		return e.ledger.rules.ExplainTransaction(raw, e.ledger.store.Account)
	}
	b, at, err := e.ledger.transaction(t.ID())
	if errors.Is(err, store.ErrNotFound) {
		return e.ledger.rules.ExplainTransaction(raw, e.ledger.store.Account)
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
