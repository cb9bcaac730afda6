package sync

import (
	"errors"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestFetchedBlockTakesTheTransactionsThatAreVerifiedAlready(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		seed := make([]byte, 32)
		known := rules.Sign(chain.Transaction{Nonce: 0, Data: "known"}, seed)
		other := rules.Sign(chain.Transaction{Nonce: 1, Data: "other"}, seed)
		verifyErr := rules.VerifyTransactions([]*chain.Transaction{known})
		_, addErr := n.ledger.AddTransaction(chain.Source{}, known)
		if err := errors.Join(verifyErr, addErr); err != nil {
			t.Fatal(err)
		}
		txs := []*chain.Transaction{known, other}
		genesis := rules.GenesisState()
		h := genesis.NextHeader(known.From, "", genesis.Tip.Timestamp+1)
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash()

		g := &blockGroup{hashes: []chain.Hash{h.Hash}, lines: [][]byte{chain.NewBlock(h, txs).Raw()}}
		if err := n.checkGroup(g); err != nil {
			t.Fatal(err)
		}
		got := g.blocks[0].Transactions
		if got[0] != known {
			t.Error("the transaction of the pool was decoded again")
		}
		if got[1].ID() != other.ID() || !got[1].Verified() {
			t.Errorf("want the other transaction to be verified, got %+v", got[1])
		}
	})
}
