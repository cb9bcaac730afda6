package producer

import (
	"errors"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
)

func TestDraftIsNotSignedEvenIfItsSlotHasBegun(t *testing.T) {
	c := &slotClock{signer: &miner.Signer{Seed: make([]byte, 32), Now: time.Now}, early: true}
	if h, err := c.Seal(t.Context(), chain.Header{}); !errors.Is(err, miner.ErrRenew) || h.Signature != (chain.Signature{}) {
		t.Errorf("a draft: want ErrRenew and no signature, got %v and %s", err, h.Signature)
	}
	c.early = false
	if h, err := c.Seal(t.Context(), chain.Header{}); err != nil || h.Signature == (chain.Signature{}) {
		t.Errorf("a template: want a signature, got %v", err)
	}
}
