package ledger_test

import (
	"errors"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

func TestBlocksThatExtendTheTipNeverCauseAReorg(t *testing.T) {
	w := newWorld(t)
	src := chain.Source{Origin: chain.FromAPI}
	if added, err := w.ledger.ExtendTip(src, w.grow("a1", "g")); added != 1 || err != nil {
		t.Fatalf("want one block on the tip, got %d, %v", added, err)
	}
	if added, err := w.ledger.ExtendTip(src); added != 0 || err != nil {
		t.Errorf("want nothing for no blocks, got %d, %v", added, err)
	}
	before := w.ledger.Tip().Tip
	added, err := w.ledger.ExtendTip(src, w.grow("b1", "g"), w.grow("b2", "b1"))
	if added != 0 || !errors.Is(err, ledger.ErrNotTip) || w.ledger.Tip().Tip.Hash != before.Hash {
		t.Errorf("want a refusal of the longer branch, got %d, %v", added, err)
	}
}
