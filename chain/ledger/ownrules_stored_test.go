package ledger_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// wantBrokenRule compares what Open has found with the height of a block and the lowest checked height.
func (w *world) wantBrokenRule(height, checkedFrom uint64) {
	w.t.Helper()
	found := w.ledger.BrokenRule()
	if found == nil || found.Block.Height != height || found.CheckedFrom != checkedFrom || !errors.Is(found.Reason, chain.ErrInvalid) {
		w.t.Errorf("want block %d of those from %d on, got %+v", height, checkedFrom, found)
	}
}

// reopenWithHeaderRule opens the ledger again with a rule for headers, and returns what it logs.
func (w *world) reopenWithHeaderRule(check func(chain.Header) error) *bytes.Buffer {
	w.t.Helper()
	return w.reopenWith(ledger.Config{CheckHeader: check})
}

func (w *world) checkOlderBlocks(ctx context.Context) {
	w.t.Helper()
	if err := w.ledger.CheckOlderBlocks(ctx); err != nil {
		w.t.Fatal(err)
	}
}

func refuseEachHeader(chain.Header) error { return errors.New("no blocks") }

func TestOpenFindsTheLowestStoredBlockThatBreaksARule(t *testing.T) {
	w := newWorld(t)
	for nonce, text := range []string{"good", "bad", "panic", "good", "bad", "good"} {
		w.extend(w.text("alice", uint64(nonce), text))
	}
	w.reopenWithRule(refuseBadTexts)
	w.wantBrokenRule(2, 1)
	w.reopenWithHeaderRule(refuseEachHeader)
	w.wantBrokenRule(1, 1)

	log := w.reopenWithHeaderRule(func(chain.Header) error { panic("a bug of the program") })
	if found := w.ledger.BrokenRule(); found != nil || strings.Count(log.String(), "\n") != 1 {
		t.Errorf("want no block and one line in the log after panics, got %+v and %s", found, log)
	}
}

func TestOpenReadsNoBlocksWithoutOwnRules(t *testing.T) {
	w := newWorld(t)
	w.extend(w.text("alice", 0, "good"))
	w.read = func() { t.Error("a block was read") }
	w.reopen(smallPool)
	w.checkOlderBlocks(t.Context())
	w.read = nil
}

func TestOpenChecksTenThousandBlocksAndLeavesTheOlderOnesForLater(t *testing.T) {
	tier.Need(t, tier.Slow)
	w := newWorld(t)
	var blocks []*chain.Block
	parent := "g"
	for i := range 10_002 {
		name := fmt.Sprint("#", i)
		blocks = append(blocks, w.grow(name, parent))
		parent = name
	}
	w.now = w.now.AddDate(0, 0, 1)
	if _, err := w.ledger.AddBlocks(fromSync, blocks...); err != nil {
		t.Fatal(err)
	}
	w.reopenWithHeaderRule(refuseEachHeader)
	w.wantBrokenRule(3, 3)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	w.checkOlderBlocks(ended)
	w.wantBrokenRule(3, 3)
	w.checkOlderBlocks(t.Context())
	w.wantBrokenRule(1, 1)

	w.reopenWithHeaderRule(func(h chain.Header) error {
		if h.Height == 2 {
			return errors.New("not this block")
		}
		return nil
	})
	if found := w.ledger.BrokenRule(); found != nil {
		t.Errorf("want Open to leave out block 2, got %+v", found)
	}
	w.checkOlderBlocks(t.Context())
	w.wantBrokenRule(2, 1)
}

func TestOpenChecksAtMost64MB(t *testing.T) {
	tier.Need(t, tier.Slow)
	w := newWorldOn(t, vfs.NewMem(), func(p *chain.Params) {
		p.MaxBlockBytes = 8 << 20
		p.MaxDataBytes = 8 << 20
	})
	for nonce := range uint64(9) {
		w.extend(w.text("alice", nonce, strings.Repeat("x", 7_200_000)))
	}
	w.reopenWithHeaderRule(refuseEachHeader)
	w.wantBrokenRule(2, 2)
	w.checkOlderBlocks(t.Context())
	w.wantBrokenRule(1, 1)
}

func TestStoredSideBranchThatBreaksARuleDoesNotBecomeTheBestChain(t *testing.T) {
	w := newWorld(t)
	best := w.grow("a", "g")
	side := w.grow("x", "g", w.text("alice", 0, "bad"))
	for _, b := range []*chain.Block{best, w.grow("b", "a"), side, w.grow("y", "x")} {
		if _, err := w.ledger.AddBlocks(fromSync, b); err != nil {
			t.Fatal(err)
		}
	}
	w.reopenWithRule(refuseBadTexts)
	tip := w.ledger.Tip().Tip.Hash
	if w.names[tip] != "b" {
		t.Fatalf("want the tip b before the branch grows, got %s", w.names[tip])
	}
	_, err := w.ledger.AddBlocks(fromSync, w.grow("z", "y"))
	if !errors.Is(err, chain.ErrInvalid) || w.ledger.Tip().Tip.Hash != tip {
		t.Errorf("want a refusal at the tip b, got %v at %s", err, w.names[w.ledger.Tip().Tip.Hash])
	}
}
