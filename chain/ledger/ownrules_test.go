package ledger_test

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/wiring"
)

// newWorldWithRule is newWorld for a program that has its own rule for transactions.
func newWorldWithRule(t *testing.T, check func(tx chain.Transaction, height uint64) error) *world {
	t.Helper()
	w := newWorld(t)
	cfg := ledger.Config{Now: func() time.Time { return w.now }, Logger: slog.New(slog.DiscardHandler)}
	wiring.Of(&cfg).CheckTransaction = check
	var err error
	if w.ledger, err = ledger.Open(w.store, w.rules, cfg); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestPoolAppliesAnOwnRuleAtTheHeightOfTheNextBlock(t *testing.T) {
	w := newWorldWithRule(t, func(_ chain.Transaction, height uint64) error {
		if height >= 2 {
			return errors.New("payments have ended")
		}
		return nil
	})
	if err := w.submit(chain.Source{}, w.pay("alice", "bob", 0, 1)); err != nil {
		t.Fatalf("want a payment accepted for block 1, got %v", err)
	}
	w.draw("g─a", nil)
	if _, err := w.fetch("a"); err != nil {
		t.Fatal(err)
	}
	if err := w.submit(chain.Source{}, w.pay("alice", "bob", 1, 1)); !errors.Is(err, chain.ErrInvalid) {
		t.Errorf("want a payment refused for block 2, got %v", err)
	}
}

func TestOnlyARefusalByAnOwnRuleMarksABlockInvalid(t *testing.T) {
	for name, row := range map[string]struct {
		firstCall   func() error
		first, then error
	}{
		"a refusal": {func() error { return errors.New("no payments") }, chain.ErrInvalid, chain.ErrInvalid},
		"a panic":   {func() error { panic("a bug of the program") }, wiring.ErrRulePanicked, nil},
	} {
		t.Run(name, func(t *testing.T) {
			call := row.firstCall
			w := newWorldWithRule(t, func(chain.Transaction, uint64) error { return call() })
			w.grow("a", "g", w.pay("alice", "bob", 0, 1))
			if _, err := w.fetch("a"); !errors.Is(err, row.first) {
				t.Fatalf("want %v, got %v", row.first, err)
			}
			call = func() error { return nil }
			if _, err := w.fetch("a"); !errors.Is(err, row.then) {
				t.Errorf("once the rule accepts the block: want %v, got %v", row.then, err)
			}
		})
	}
}
