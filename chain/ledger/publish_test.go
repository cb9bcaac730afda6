package ledger_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// submitBlocks submits named blocks, and lists what happened to them in its order.
func (w *world) submitBlocks(names ...string) (events []string, err error) {
	var blocks []*chain.Block
	for _, name := range names {
		blocks = append(blocks, w.blocks[name])
	}
	w.stored = func() { events = append(events, "synced") }
	mayPublish := func(count int) {
		events = append(events, "tip "+w.names[w.ledger.Tip().Tip.Hash])
		for _, name := range names[:count] {
			events = append(events, "published "+name)
		}
	}
	_, err = w.ledger.SubmitBlocks(chain.Source{Origin: chain.FromMiner}, mayPublish, blocks...)
	return events, err
}

func TestMinedBlockIsPublishedAfterItsExecutionAndBeforeItsSync(t *testing.T) {
	w := newWorld(t)
	overspending := w.pay("alice", "bob", 0, 5000)
	w.draw("g─a─b─c", map[string][]*chain.Transaction{"b": {overspending}})
	events, err := w.submitBlocks("a", "b", "c")
	if want := []string{"tip g", "published a", "synced"}; !slices.Equal(events, want) || !errors.Is(err, chain.ErrInvalidState) {
		t.Errorf("want %q and an invalid state, got %q and %v", want, events, err)
	}
	w.requireBest("g a")
}

func TestSignedBlockIsPublishedOnlyAfterItsSync(t *testing.T) {
	w, owners := newSchedule(t)
	b := w.turn("a", "g", owners[1], 1)
	w.blocks["a"] = b
	w.names[b.Hash] = "a"
	events, err := w.submitBlocks("a")
	if want := []string{"synced", "tip a", "published a"}; !slices.Equal(events, want) || err != nil {
		t.Errorf("want %q, got %q and %v", want, events, err)
	}
}
