package payments

import (
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// latestReorgs is how many reorgs are read. Each costs a request, because a node has no index of reverted transactions.
const latestReorgs = 10

// SearchLimits says how far FindLost looks. The limits within a reorg are those of client.Reorg.Transactions.
func SearchLimits() string {
	return fmt.Sprintf("the search for lost transactions covers only the last %d reorgs, and of each only the first 1,000 transactions "+
		"of its last 200 reverted blocks", latestReorgs)
}

// ReorgNode is the part of a client.Client that Reorgs and FindLost need.
type ReorgNode interface {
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
	return readReorgs(ctx, node, func(chain.Hash) bool { return true })
}

// FindLost returns the lost transactions of the node's last ten reorgs whose IDs match. A transaction that was reverted
// several times appears once, with the block that had it last.
func FindLost(ctx context.Context, node ReorgNode, matches func(chain.Hash) bool) ([]Reverted, error) {
	reorgs, err := readReorgs(ctx, node, matches)
	var lost []Reverted
	for _, reorg := range reorgs {
		for _, tx := range reorg.Transactions {
			if tx.IsLost() && !slices.ContainsFunc(lost, func(r Reverted) bool { return r.ID == tx.ID }) {
				lost = append(lost, tx)
			}
		}
	}
	return lost, err
}

// readReorgs returns the latest reorgs with the transactions that match.
func readReorgs(ctx context.Context, node ReorgNode, matches func(chain.Hash) bool) ([]Reorg, error) {
	listed, err := node.Reorgs(ctx, latestReorgs)
	if err != nil {
		return nil, err
	}
	reorgs := make([]Reorg, len(listed))
	for i := range listed {
		whole, err := node.Reorg(ctx, listed[i].Number)
		if err != nil {
			return nil, err
		}
		reorgs[i].Reorg = *whole
		for _, tx := range whole.Transactions {
			if matches(tx.ID) {
				reorgs[i].Transactions = append(reorgs[i].Transactions, Reverted{RevertedTransaction: tx})
			}
		}
		if err := addPayments(ctx, node, reorgs[i].Transactions); err != nil {
			return nil, err
		}
	}
	return reorgs, nil
}

// addPayments takes the content of the lost payments from their blocks. The list is in the order of the blocks, so each
// block is fetched once.
func addPayments(ctx context.Context, node ReorgNode, list []Reverted) (err error) {
	var block *chain.Block
	for i, r := range list {
		if !r.IsLost() {
			continue
		}
		if block == nil || block.Hash != r.Was.Block {
			if block, err = node.Block(ctx, r.Was.Block.String()); err != nil {
				return err
			}
		}
		if r.Was.Index >= uint64(len(block.Transactions)) || block.Transactions[r.Was.Index].ID() != r.ID {
			return fmt.Errorf("the node lists transaction %s in block %s, which does not have it there: ask another node", r.ID, r.Was.Block)
		}
		if tx := block.Transactions[r.Was.Index]; tx.To != "" {
			list[i].Payment = &Payment{From: tx.From, To: tx.To, Amount: tx.Amount, Data: tx.Data}
		}
	}
	return nil
}
