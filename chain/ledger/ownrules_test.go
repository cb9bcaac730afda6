package ledger_test

import (
	"cmp"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// newWorldWithRule is newWorld for a program that has its own rule for transactions.
func newWorldWithRule(t *testing.T, check func(tx chain.Transaction, height uint64) error) *world {
	t.Helper()
	w := newWorld(t)
	w.reopenWithRule(check)
	return w
}

func (w *world) reopenWithRule(check func(tx chain.Transaction, height uint64) error) {
	w.t.Helper()
	cfg := ledger.Config{Now: func() time.Time { return w.now }, Logger: slog.New(slog.DiscardHandler)}
	cfg.CheckTransaction = check
	var err error
	if w.ledger, err = ledger.Open(w.store, w.rules, cfg); err != nil {
		w.t.Fatal(err)
	}
}

// refuseBadTexts refuses the text "bad", and panics for the text "panic".
func refuseBadTexts(tx chain.Transaction, _ uint64) error {
	switch tx.Data {
	case "bad":
		return errors.New("a bad text")
	case "panic":
		panic("a bug of the program")
	}
	return nil
}

func (w *world) text(from string, nonce uint64, text string) *chain.Transaction {
	return w.rules.Sign(chain.Transaction{Nonce: nonce, Data: text}, key(from))
}

func TestRefusalByAnOwnRuleStrandsNothingOfItsBatch(t *testing.T) {
	// A transaction is written as its sender, its nonce and its text. The result is the rule that refuses it.
	for name, row := range map[string]struct {
		src                  chain.Source
		waiting, batch, want string
	}{
		"a refusal":               {fromAPI, "", "a0 a1bad a2 b0 b1 b2 a3bad a4", "ok own nonce ok ok ok own nonce"},
		"a panic":                 {fromAPI, "", "a0panic a1", "own nonce"},
		"any order":               {fromAPI, "", "a2 a0 a1bad", "nonce ok own"},
		"a refused replacement":   {fromAPI, "a0", "a0bad a1", "own nonce"},
		"a corrected transaction": {fromAPI, "", "a0 a1bad a2bad a2 a1", "ok own own nonce ok"},
		"a rival for the nonce":   {fromAPI, "", "a0bad a0 a1", "own ok nonce"},
		"a delayed copy":          {fromAPI, "a0first a1second", "a0bad a2second", "own nonce"},
		"one that waits already":  {fromAPI, "a1", "a0bad a1", "own known"},
		"a gap of the client's":   {fromAPI, "", "a1 a2bad", "ok own"},
		"the batch of a peer":     {fromPeer, "", "a0bad a1 b0panic b1", "own ok own ok"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorldWithRule(t, refuseBadTexts)
			parse := func(list string) (txs []*chain.Transaction) {
				for word := range strings.FieldsSeq(list) {
					txs = append(txs, w.text(word[:1], uint64(word[1]-'0'), cmp.Or(word[2:], "good")))
				}
				return txs
			}
			w.mustSubmit(parse(row.waiting)...)
			var got []string
			for _, added := range w.ledger.Transactions().AddTransactions(row.src, parse(row.batch)...) {
				switch broken, isRefused := errors.AsType[*chain.RuleError](added.Err); {
				case isRefused:
					got = append(got, string(broken.Rule))
				case errors.Is(added.Err, chain.ErrKnown):
					got = append(got, "known")
				case added.Err == nil:
					got = append(got, "ok")
				default:
					t.Fatal(added.Err)
				}
				if row.src == fromPeer && errors.Is(added.Err, chain.ErrInvalid) {
					t.Errorf("the peer is blamed: %v", added.Err)
				}
			}
			if strings.Join(got, " ") != row.want {
				t.Errorf("want %s, got %s", row.want, got)
			}
		})
	}
}

func TestOwnRuleDoesNotHideAWrongSignature(t *testing.T) {
	w := newWorldWithRule(t, refuseBadTexts)
	forged := *w.text("alice", 0, "good")
	forged.Data = "forged"
	if err := w.submit(fromAPI, chain.NewTransaction(forged)); !errors.Is(err, chain.ErrInvalid) {
		t.Errorf("want a refusal, got %v", err)
	}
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
		"a panic":   {func() error { panic("a bug of the program") }, chain.ErrRulePanicked, nil},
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
