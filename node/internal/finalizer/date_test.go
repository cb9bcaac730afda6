package finalizer

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// mineTransaction adds a block with a transaction of the validator, and returns it as a candidate.
func (n *validatorNode) mineTransaction(tx chain.Transaction, next chain.Validators) chain.Candidate {
	n.t.Helper()
	signed := n.ledger.Rules().Sign(tx, n.seed)
	if err := n.ledger.Transactions().AddTransactions(chain.Source{Origin: chain.FromAPI}, signed)[0].Err; err != nil {
		n.t.Fatal(err)
	}
	at := n.mine()
	return chain.Candidate{Block: at.Hash, Height: at.Height, Next: next.Hash()}
}

// The leader of a round chooses the block about which the others ask, and it may be faulty.
func TestVoteForAnOldBlockDoesNotUndoTheChain(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	old := n.mineTransaction(chain.Transaction{Data: "a record"}, n.ledger.Final().Validators)
	for range 300 { // more than the ledger keeps the validators of
		n.mine()
	}
	n.decide()
	if n.ledger.Final().Height <= old.Height {
		t.Fatal("the block is not final")
	}
	before := n.blocksRead.Load()
	for _, next := range []chain.Hash{old.Next, {1}} {
		old.Next = next
		n.finalizer.timely(old)
	}
	if read := n.blocksRead.Load() - before; read > 0 {
		t.Errorf("the validator has read %d blocks", read)
	}
}

func TestOnlyAnEmptyBlockCanBeTheLast(t *testing.T) {
	n := openValidator(t, vfs.NewMem())
	n.decide()
	after := chain.Validators{n.address: 1, ending.Address: 1}
	vote := n.mineTransaction(chain.Transaction{To: chain.SystemAddress, Data: chain.ProposeOrder(ending.Address, 1)}, after)
	n.decide()
	if n.ledger.Final().Height >= vote.Height {
		t.Fatal("the block of the deciding vote is final, so that vote gets no receipt")
	}
	last := n.mine()
	n.decide()
	if got := ending.LastBlock(n.ledger); got == nil || got.Hash != last.Hash {
		t.Errorf("want block %d as the last one, got %+v", last.Height, got)
	}
}
