package ledger

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

func TestLastIncludedHasOnlyNewTransactionsOfTheBestChain(t *testing.T) {
	var included lastIncluded
	blocks := make([]*chain.Block, 5)
	for i := range blocks {
		blocks[i] = &chain.Block{}
		for nonce := range uint64(keptIncluded / 2) {
			blocks[i].Transactions = append(blocks[i].Transactions, chain.NewTransaction(chain.Transaction{Fee: uint64(i), Nonce: nonce}))
		}
		included.update(&store.Batch{Apply: []store.ConnectedBlock{{Block: blocks[i]}}})
	}
	included.update(&store.Batch{Revert: []store.DisconnectedBlock{{Block: blocks[4]}, {Block: blocks[3]}}})
	for i, want := range []bool{false, false, true, false, false} {
		for _, tx := range blocks[i].Transactions {
			if included.has(tx.ID()) != want {
				t.Fatalf("block %d, nonce %d: want %t", i, tx.Nonce, want)
			}
		}
	}
}
