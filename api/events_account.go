package api

import (
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

// concerns reports whether the client gets a transaction.
func (f *follower) concerns(tx *chain.Transaction) bool {
	return f.filter.Account == "" || tx.From == f.filter.Account || tx.To == f.filter.Account
}

// accountBlock returns what the stream of one account says about a block.
func (f *follower) accountBlock(b *chain.Block) client.AccountBlock {
	out := client.AccountBlock{Height: b.Height, Hash: b.Hash, PrevHash: b.PrevHash, Timestamp: b.Timestamp, Transactions: []client.AccountTransaction{}}
	for _, tx := range b.Transactions {
		if f.concerns(tx) {
			out.Transactions = append(out.Transactions, client.AccountTransaction{
				ID: tx.ID(), From: tx.From, To: tx.To, Amount: tx.Amount, Fee: tx.Fee, Nonce: tx.Nonce, Data: tx.Data,
			})
		}
	}
	return out
}

// nextStep is Ledger.Since for one step, but returns none while the next block lacks confirmations. The position is
// always the last block that was sent, so exactly those that were sent get a revert, and a resumed stream needs no more.
func (f *follower) nextStep() ([]chain.Step, chain.Cursor, error) {
	ledger := f.node.Ledger()
	if f.filter.Confirmations <= 1 {
		return ledger.Since(f.at, 1) // a block may have 8 MiB
	}
	tip := ledger.Tip().Tip
	isEarly := f.at.Height+f.filter.Confirmations > tip.Height
	if isEarly { // This saves reading the block at each change of the mempool.
		if isOnChain, err := ledger.Store().OnBestChain(f.at); isOnChain || err != nil {
			return nil, f.at, err
		}
	}
	steps, next, err := ledger.Since(f.at, 1)
	if err != nil || len(steps) == 0 || steps[0].Revert {
		return steps, next, err
	}
	// After a reorg since the tip was read, the confirmations are those of another branch. That reorg wakes the stream again.
	if isOnChain, err := ledger.Store().OnBestChain(tip.Cursor()); isEarly || !isOnChain || err != nil {
		return nil, f.at, err
	}
	return steps, next, nil
}
