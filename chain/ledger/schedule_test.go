package ledger_test

import (
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// newSchedule returns a world whose validators ann and ben take turns, and which of them owns each
// of the first slots.
func newSchedule(t *testing.T) (w *world, owners []string) {
	t.Helper()
	validators := chain.Validators{}
	w = newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		bare, err := chain.NewRules(*p)
		if err != nil {
			t.Fatal(err)
		}
		validators[addressOf(bare, "ann")], validators[addressOf(bare, "ben")] = 1, 1
		p.Consensus, p.Validators, p.MaxDataBytes = "authority", validators, 2048
	})
	for slot := range uint64(20) {
		owner := "ann"
		if validators.Owner(slot) == addressOf(w.rules, "ben") {
			owner = "ben"
		}
		owners = append(owners, owner)
	}
	return w, owners
}

// turn makes a block on parent that somebody has signed for a slot.
func (w *world) turn(name, parent, by string, slot int) *chain.Block {
	w.t.Helper()
	s := w.states[parent]
	h := s.NextHeader(addressOf(w.rules, by), name, w.rules.Params.SlotStart(uint64(slot)))
	h.Sign(key(by))
	b, err := w.rules.DecodeBlock(chain.NewBlock(h, nil).Raw())
	if err != nil {
		w.t.Fatal(err)
	}
	w.states[name] = s.Extend(&b.Header)
	return b
}

func other(validator string) string {
	return map[string]string{"ann": "ben", "ben": "ann"}[validator]
}

func wantProducer(t *testing.T, err, kind error) {
	t.Helper()
	if broken, ok := errors.AsType[*chain.RuleError](err); !ok || broken.Rule != chain.RuleProducer || !errors.Is(err, kind) {
		t.Errorf("want rule producer broken, %v, got: %v", kind, err)
	}
}

// TestBlockOfAnotherTurnIsNeitherRelayedNorKept adds blocks of the wrong producer by gossip and
// by sync, to the best chain and beside it.
func TestBlockOfAnotherTurnIsNeitherRelayedNorKept(t *testing.T) {
	w, owners := newSchedule(t)
	gossip, sync := chain.Source{Origin: chain.FromGossip}, chain.Source{Origin: chain.FromSync}
	a, b := w.turn("a", "g", owners[1], 1), w.turn("b", "a", owners[2], 2)
	if err := w.ledger.CheckBlock(gossip, a); err != nil {
		t.Fatal(err)
	}
	if err := w.ledger.CheckBlock(gossip, b); !errors.Is(err, chain.ErrUnknownParent) {
		t.Errorf("on a parent that is not executed: want ErrUnknownParent, got: %v", err)
	}
	if _, err := w.ledger.AddBlocks(gossip, a, b); err != nil {
		t.Fatal(err)
	}
	wantProducer(t, w.ledger.CheckBlock(gossip, w.turn("x", "b", other(owners[3]), 3)), chain.ErrInvalid)

	for parent, slot := range map[string]int{"g": 5, "b": 6} {
		good, bad := w.turn("good on "+parent, parent, owners[slot], slot), w.turn("bad on "+parent, parent, other(owners[slot]), slot)
		added, err := w.ledger.AddBlocks(sync, good, bad)
		if wantProducer(t, err, chain.ErrInvalidState); added != 1 {
			t.Errorf("on %s: want one block added, got %d", parent, added)
		}
		for _, block := range []*chain.Block{good, bad} {
			if kept, err := w.store.Has(block.Hash); err != nil || kept != (block == good) {
				t.Errorf("%s: kept %v, %v", block.Data, kept, err)
			}
		}
	}
}

// TestTemplateIsForTheNextOwnSlot moves the clock through a slot of ann. Its first half is
// still good for a block.
func TestTemplateIsForTheNextOwnSlot(t *testing.T) {
	w, owners := newSchedule(t)
	var own []uint64 // the beginnings of ann's slots
	for slot, owner := range owners {
		if owner == "ann" && slot > 0 {
			own = append(own, w.rules.Params.SlotStart(uint64(slot)))
		}
	}
	ann := addressOf(w.rules, "ann")
	for _, row := range []struct {
		after time.Duration // since the beginning of her first slot
		want  uint64
	}{{-400 * time.Millisecond, own[0]}, {0, own[0]}, {499 * time.Millisecond, own[0]}, {500 * time.Millisecond, own[1]}} {
		w.now = time.UnixMilli(int64(own[0])).Add(row.after)
		template, _, err := w.ledger.Template(ann, "")
		if err != nil {
			t.Fatal(err)
		}
		if template.Timestamp != row.want {
			t.Errorf("%v after her slot began: want timestamp %d, got %d", row.after, row.want, template.Timestamp)
		}
	}
	if _, _, err := w.ledger.Template(addressOf(w.rules, "eve"), ""); !errors.Is(err, chain.ErrPolicy) {
		t.Errorf("a stranger: want ErrPolicy, got: %v", err)
	}
}

// TestFormerProducerIsIgnoredAfterARecovery checks a block from a peer that has not adopted the
// recovery yet.
func TestFormerProducerIsIgnoredAfterARecovery(t *testing.T) {
	w, owners := newSchedule(t)
	gossip, a := chain.Source{Origin: chain.FromGossip}, w.turn("a", "g", owners[1], 1)
	if _, err := w.ledger.AddBlocks(gossip, a); err != nil {
		t.Fatal(err)
	}
	rest := chain.Validators{addressOf(w.rules, other(owners[2])): 1}
	if err := w.ledger.Finality().Recover(chain.Recovery{Block: a.Hash, Height: 1, Seq: 1, Validators: rest}); err != nil {
		t.Fatal(err)
	}
	if err := w.ledger.CheckBlock(gossip, w.turn("b", "a", owners[2], 2)); !errors.Is(err, chain.ErrPolicy) || errors.Is(err, chain.ErrInvalid) {
		t.Errorf("want the block ignored, got %v", err)
	}
}
