package payments

import (
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	latestReorgs = 10  // as many as a node searches
	maxMatches   = 100 // of an abbreviation
)

// SearchLimits says how far List and FindLost look, which is as far as client.Client.Reverted does.
func SearchLimits() string {
	return fmt.Sprintf("the search for lost transactions covers only the last %d reorgs, and of each only the first 1,000 transactions "+
		"of its last 200 reverted blocks", latestReorgs)
}

// ReorgNode is the part of a client.Client that Reorgs and FindLost need.
type ReorgNode interface {
	Reverted(ctx context.Context, q client.RevertedQuery) (*client.Reverted, error)
	Reorgs(ctx context.Context, limit int) ([]client.Reorg, error)
	Reorg(ctx context.Context, number uint64) (*client.Reorg, error)
	Block(ctx context.Context, ref string) (*chain.Block, error)
}

// Reorg is a reorg whose lost payments have their content.
type Reorg struct {
	client.Reorg
	Transactions []Reverted `json:"transactions,omitempty"`
}

// Reverted is a transaction of a reverted block.
type Reverted struct {
	client.RevertedTransaction
	*Payment // nil unless the transaction is a lost payment
}

// Payment is what a transaction had paid.
type Payment struct {
	From   chain.Address `json:"from"`
	To     chain.Address `json:"to"`
	Amount uint64        `json:"amount"`
	Data   string        `json:"data,omitempty"`
}

// IsLost reports whether the transaction is neither on the best chain nor in the mempool.
func (r Reverted) IsLost() bool {
	return r.State != client.StateIncluded && r.State != client.StatePending
}

// Reorgs returns the node's last ten reorgs with their blocks and transactions, the latest first.
func Reorgs(ctx context.Context, node ReorgNode) ([]Reorg, error) {
	listed, err := node.Reorgs(ctx, latestReorgs)
	if err != nil {
		return nil, err
	}
	reorgs := make([]Reorg, len(listed))
	blocks := blockReader{node: node}
	for i := range listed {
		whole, err := node.Reorg(ctx, listed[i].Number)
		if err != nil {
			return nil, err
		}
		reorgs[i].Reorg = *whole
		for _, listed := range whole.Transactions {
			r := Reverted{RevertedTransaction: listed}
			if r.IsLost() {
				tx, err := blocks.transaction(ctx, listed)
				if err != nil {
					return nil, err
				}
				r.Payment = paymentOf(tx)
			}
			reorgs[i].Transactions = append(reorgs[i].Transactions, r)
		}
	}
	return reorgs, nil
}

// FindLost returns the lost transactions of the node's last ten reorgs that have an ID, which may be abbreviated. A
// transaction that was reverted several times appears once, with the block that had it last.
func FindLost(ctx context.Context, node ReorgNode, id string) ([]Reverted, error) {
	found, err := searchReverted(ctx, node, client.RevertedQuery{ID: id, Limit: maxMatches})
	if err != nil {
		return nil, err
	}
	var lost []Reverted
	for _, e := range found.Transactions {
		r := Reverted{client.RevertedTransaction{ID: e.ID, Was: e.Was, State: e.State}, paymentOf(e.Transaction.Transaction)}
		if r.IsLost() {
			lost = append(lost, r)
		}
	}
	return lost, nil
}

// paymentOf returns nil for a record.
func paymentOf(tx *chain.Transaction) *Payment {
	if tx.To == "" {
		return nil
	}
	return &Payment{From: tx.From, To: tx.To, Amount: tx.Amount, Data: tx.Data}
}

// blockReader takes reverted transactions from their blocks. A reorg lists them in the order of the blocks, so each block
// is fetched once.
type blockReader struct {
	node ReorgNode
	last *chain.Block
}

func (b *blockReader) transaction(ctx context.Context, r client.RevertedTransaction) (*chain.Transaction, error) {
	if b.last == nil || b.last.Hash != r.Was.Block {
		block, err := b.node.Block(ctx, r.Was.Block.String())
		if err != nil {
			return nil, err
		}
		b.last = block
	}
	if r.Was.Index >= uint64(len(b.last.Transactions)) || b.last.Transactions[r.Was.Index].ID() != r.ID {
		return nil, fmt.Errorf("the node lists transaction %s in block %s, which does not have it there: ask another node", r.ID, r.Was.Block)
	}
	return b.last.Transactions[r.Was.Index], nil
}
