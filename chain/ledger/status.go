package ledger

import (
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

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
	Detail string     // replaced or expired: why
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
	if ended := ending.Err(p.ledger); ended != nil && removal.Reason != "" && removal.Reason != mempool.RemovedReplaced {
		return TxStatus{State: TxExpired, Detail: ended.Error()}, nil
	}
	switch removal.Reason {
	case "":
		return TxStatus{State: TxUnknown}, nil
	case mempool.RemovedReplaced:
		return TxStatus{State: TxReplaced, By: removal.By, Detail: "another transaction has its sender and nonce, and the chain takes only one of the two"}, nil
	}
	return TxStatus{State: TxExpired, Detail: explainRemoval(removal, p.ledger.rules.Params)}, nil
}

// explainRemoval says why a transaction has left the pool. It gives no advice, because the safe next step depends on the
// transaction's nonce, which the pool has forgotten.
func explainRemoval(removal mempool.Removal, params chain.Params) string {
	switch {
	case removal.Reason == mempool.RemovedExpired:
		return "it waited too long for a block"
	case removal.Reason == mempool.RemovedEvicted:
		return "the mempool was full"
	case removal.Reason == mempool.RemovedRevoked:
		return "its key may no longer write: " + removal.Why
	case removal.Why == "":
		return "its sender's balance no longer pays for it"
	case len(params.Validators) == 0: // Only such a chain has a program's rules, and only the others have governance transactions.
		return "a rule of this chain's program refuses it, so no block can include it: " + removal.Why
	}
	return "the system account no longer accepts this governance transaction: " + removal.Why
}

// AccountInfo is an account at the tip, with its transactions in the pool.
type AccountInfo struct {
	chain.Account
	NextNonce uint64 // of the sender's next transaction, after those in the pool
	Pending   int    // the sender's transactions in the pool
	Debit     uint64 // the coins that those will take from the balance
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
	return AccountInfo{Account: account, NextNonce: next, Pending: pending, Debit: l.txs.pool.Debit(a)}, nil
}
