package ledger_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// record returns a record of alice.
func (w *world) record(nonce uint64) *chain.Transaction {
	return w.rules.Sign(chain.Transaction{Nonce: nonce, Data: fmt.Sprint("record ", nonce)}, key("alice"))
}

// isVerified reports whether the ledger would take a transaction without checking its signature again.
func (w *world) isVerified(tx *chain.Transaction) bool {
	known := w.ledger.Transactions().VerifiedTransaction(tx.ID())
	return known != nil && known.Verified()
}

func TestCompetingBlocksAreNotReadFromTheStore(t *testing.T) {
	w := newAdopted(t)
	a1 := w.signed("a1", "order", 1, w.record(0), w.record(1))
	a2 := w.signed("a2", "a1", 1, w.record(2))
	b1 := w.signed("b1", "order", 2, w.record(0))
	b2 := w.signed("b2", "b1", 1, w.record(1))
	w.connect(a1, a2)
	reads := 0
	w.read = func() { reads++ }

	w.connect(b1)
	w.connect(b2)
	if w.ledger.Tip().Tip.Hash != a2.Hash {
		t.Fatal("the competing blocks are not on a side branch")
	}
	if err := w.ledger.Finality().Require(b2.Cursor()); err != nil {
		t.Fatal(err)
	}
	if w.ledger.Tip().Tip.Hash != b2.Hash || reads > 0 {
		t.Errorf("want the notarized branch without reading a block, got block %q after %d reads", w.ledger.Tip().Tip.Data, reads)
	}
	if waiting := w.ledger.Transactions().TransactionIDs(9); len(waiting) != 1 || waiting[0] != w.record(2).ID() {
		t.Errorf("want only the record of the displaced branch to wait again, got %v", waiting)
	}
}

func TestLongSideBranchIsExecutedOnlyOnce(t *testing.T) {
	const length = 10 // more than the ledger keeps of whole blocks
	w := newAdopted(t)
	reads := 0
	w.read = func() { reads++ }
	for delay, name := range []string{"best", "side"} {
		parent := "order"
		for nonce := range uint64(length) {
			b := w.signed(fmt.Sprint(name, nonce), parent, 1+uint64(delay), w.record(nonce))
			w.connect(b)
			parent = b.Data
		}
	}
	if tip := w.ledger.Tip().Tip.Data; tip != "best9" || reads > 0 {
		t.Errorf("want the tip best9 without reading a block, got %s after %d reads", tip, reads)
	}

	// The accounts of the side branch are right: only the next nonce can follow its ninth block.
	for nonce, isValid := range map[uint64]bool{8: false, 9: true, 10: false} {
		_, err := w.ledger.AddBlocks(fromSync, w.signed(fmt.Sprint("with nonce ", nonce), "side8", 3, w.record(nonce)))
		if isValid && err != nil || !isValid && !errors.Is(err, chain.ErrInvalidState) {
			t.Errorf("nonce %d: want valid %t, got %v", nonce, isValid, err)
		}
	}
}

func TestCompetingBlockTakesTheTransactionsOfTheTip(t *testing.T) {
	w := newAdopted(t)
	w.connect(w.signed("tip", "order", 1, w.record(0), w.record(1)))
	rival := w.signed("rival", "order", 2, w.record(0), w.record(1), w.record(2))
	pool := w.ledger.Transactions()

	compact, err := w.rules.DecodeCompactBlock(rival.Compact())
	if err != nil {
		t.Fatal(err)
	}
	if err := pool.FillBlock(compact); err != nil || fmt.Sprint(compact.Missing()) != "[2]" {
		t.Errorf("want only the third transaction to be missing, got %v, %v", compact.Missing(), err)
	}

	whole, err := pool.DecodeBlock(rival.Raw())
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{true, true, false} {
		if got := whole.Transactions[i].Verified(); got != want {
			t.Errorf("transaction %d: want verified %t, got %t", i, want, got)
		}
	}
}

func TestTransactionOfAnUndecidedBlockDoesNotHoldThatBlock(t *testing.T) {
	w := newAdopted(t)
	raw := w.signed("tip", "order", 1, w.record(0)).Raw()
	tip, err := w.rules.DecodeBlock(raw)
	if err != nil {
		t.Fatal(err)
	}
	w.connect(tip)
	inBlock := tip.Transactions[0]
	got := w.ledger.Transactions().VerifiedTransaction(inBlock.ID())
	if !bytes.Equal(got.Raw(), inBlock.Raw()) || &got.Raw()[0] == &inBlock.Raw()[0] {
		t.Errorf("want a copy of the bytes %s, got %s at %p", inBlock.Raw(), got.Raw(), got.Raw())
	}
}

func TestOnlyTheNewestUndecidedBlocksAreKept(t *testing.T) {
	w := newAdopted(t)
	var blocks []*chain.Block
	for parent := "order"; len(blocks) < 6; parent = blocks[len(blocks)-1].Data {
		b := w.signed(fmt.Sprint("block ", len(blocks)), parent, 1, w.record(uint64(len(blocks))))
		w.connect(b)
		blocks = append(blocks, b)
	}
	w.connect(w.signed("empty", "block 5", 1))
	kept := func() (nonces []uint64) {
		for _, b := range blocks {
			if tx := b.Transactions[0]; w.isVerified(tx) {
				nonces = append(nonces, tx.Nonce)
			}
		}
		return nonces
	}
	if got := fmt.Sprint(kept()); got != "[2 3 4 5]" {
		t.Errorf("want the records of the last four blocks that have any, got %s", got)
	}

	validators := w.rules.Params.Validators
	final := blocks[3]
	c := &chain.Certificate{Block: final.Hash, Height: final.Height, Next: validators.Hash(), Seq: 1}
	vote := chain.NewVote(final.Miner, 1, 0, chain.Finalize, c.Candidate())
	vote.Sign(w.rules.Genesis().Hash, validators.Hash(), key("ann"))
	c.Signatures = map[chain.Address]chain.Signature{vote.From: vote.Signature}
	if err := w.ledger.Finality().Finalize(chain.Handover{Certificate: c}); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(kept()); got != "[4 5]" {
		t.Errorf("want the records of the blocks above the final one, got %s", got)
	}
}

func TestMinedChainKeepsNoBlocksAsUndecided(t *testing.T) {
	w := newWorld(t)
	payment := w.pay("alice", "bob", 0, 1)
	w.connect(w.grow("a", "g", payment))
	if w.isVerified(payment) {
		t.Error("the ledger holds a mined block in memory, although it never becomes final")
	}
}
