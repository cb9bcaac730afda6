package ledger_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestOnlyAVeryDeepReorgIsAnnounced(t *testing.T) {
	tier.Need(t, tier.Slow)
	for name, row := range map[string]struct {
		reverts, applies int
		origin           chain.Origin
		warnings, lifts  int
	}{
		"above the limit": {5000, 5001, chain.FromSync, 1, 1},
		"one revert":      {1, 10_000, chain.FromSync, 1, 1},
		"at the limit":    {1, 9999, chain.FromSync, 0, 0},
		"catching up":     {0, 10_001, chain.FromSync, 0, 0},
		"an import":       {1, 10_000, chain.FromImport, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			log, lifts := &bytes.Buffer{}, 0
			cfg := ledger.Config{Logger: slog.New(slog.NewTextHandler(log, nil))}
			cfg.MakeRoom = func() func() { return func() { lifts++ } }
			var err error
			if w.ledger, err = ledger.Open(w.store, w.rules, cfg); err != nil {
				t.Fatal(err)
			}
			for branch, length := range []int{row.reverts, row.applies} {
				var blocks []*chain.Block
				for parent := "g"; len(blocks) < length; {
					name := fmt.Sprint(branch, "-", len(blocks))
					blocks = append(blocks, w.grow(name, parent))
					parent = name
				}
				if _, err := w.ledger.AddBlocks(chain.Source{Origin: row.origin}, blocks...); err != nil {
					t.Fatal(err)
				}
			}
			if got := strings.Count(log.String(), "abandons the transactions of the old branch"); got != row.warnings || lifts != row.lifts {
				t.Errorf("want %+v, got %d lifts of the heap's limit and:\n%s", row, lifts, log)
			}
		})
	}
}

func TestRevertedBlockKeepsItsParent(t *testing.T) {
	w := newWorld(t)
	parent := w.grow("a", "g")
	reverted := w.grow("b", "a")
	w.draw("g─x─y─z", nil)
	for _, branch := range [][]string{{"a", "b"}, {"x", "y", "z"}} {
		if _, err := w.fetch(branch...); err != nil {
			t.Fatal(err)
		}
	}
	w.requireBest("g x y z")
	if got, err := w.ledger.ParentOf(reverted.Hash); got != parent.Hash || err != nil {
		t.Errorf("want %s, got %s, %v", parent.Hash, got, err)
	}
	if _, err := w.ledger.ParentOf(chain.Hash{1}); !errors.Is(err, store.ErrNotFound) {
		t.Errorf("an unknown block: want ErrNotFound, got %v", err)
	}
}

func TestLastFullBlockIsServedWithoutReadingItAgain(t *testing.T) {
	w := newWorld(t)
	w.grow("a", "g", w.pay("alice", "bob", 0, 1))
	w.grow("b", "a")
	if _, err := w.fetch("a", "b"); err != nil {
		t.Fatal(err)
	}
	reads := 0
	w.read = func() { reads++ }
	for range 2 {
		steps, _, err := w.ledger.Since(w.rules.Genesis().Cursor(), 1)
		if err != nil || len(steps[0].Block.Transactions) != 1 || steps[0].Block.Transactions[0].Amount != 1 || reads != 0 {
			t.Fatalf("got %+v after %d reads, %v", steps, reads, err)
		}
		steps[0].Block.Transactions[0].Amount++ // Each caller has its own copy.
	}
}
