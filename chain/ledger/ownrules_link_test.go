package ledger_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// reopenWith opens the ledger again with a program's rules, and returns what it logs.
func (w *world) reopenWith(cfg ledger.Config) *bytes.Buffer {
	w.t.Helper()
	log := &bytes.Buffer{}
	cfg.Now = func() time.Time { return w.now }
	cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	var err error
	if w.ledger, err = ledger.Open(w.store, w.rules, cfg); err != nil {
		w.t.Fatal(err)
	}
	return log
}

// reopenWithRisingNames demands that each block's name comes after that of its parent in the alphabet.
func (w *world) reopenWithRisingNames() {
	w.t.Helper()
	w.reopenWith(ledger.Config{CheckLink: func(parent, h chain.Header) error {
		if parent.Hash != h.PrevHash {
			w.t.Errorf("the rule gets %q as the parent of %q", parent.Data, h.Data)
		}
		if parent.Height > 0 && h.Data <= parent.Data {
			return fmt.Errorf("%s follows %s", h.Data, parent.Data)
		}
		return nil
	}})
}

func TestRuleForLinksGetsTheParentAndNotTheTip(t *testing.T) {
	for way, add := range map[string]func(*world, ...string) error{
		"gossip": (*world).gossip,
		"sync":   func(w *world, names ...string) error { _, err := w.fetch(names...); return err },
	} {
		t.Run(way, func(t *testing.T) {
			w := newWorld(t)
			w.draw(`
				g─x─y
				└─b─c─d─a`, nil)
			w.reopenWithRisingNames()
			if err := errors.Join(add(w, "x", "y"), add(w, "b", "c", "d")); err != nil {
				t.Fatal(err)
			}
			results, err := w.ledger.Explain(w.blocks["a"].Raw())
			if err != nil || results[len(results)-1].Got != "a follows d" {
				t.Errorf("want an explanation that ends with the program's error, got %v, %v", results, err)
			}
			err = add(w, "a")
			if !errors.Is(err, chain.ErrInvalid) || !strings.Contains(err.Error(), "rule own: a follows d") || w.best() != "g b c d" {
				t.Errorf("want block a refused, got %v and the chain %s", err, w.best())
			}
		})
	}
}

func TestRuleForLinksAppliesToTheStoredChain(t *testing.T) {
	w := newWorld(t)
	w.draw("g─c─d─a─b", nil)
	if _, err := w.fetch("c", "d", "a", "b"); err != nil {
		t.Fatal(err)
	}
	w.reopenWithRisingNames()
	w.wantBrokenRule(3, 1)
}

func TestRuleForLinksAppliesToAStoredSideBranch(t *testing.T) {
	for second, want := range map[string]string{"y": "g x y z", "w": "g a b"} {
		w := newWorld(t)
		w.draw("g─a─b\n└─x─"+second+"─z", nil)
		if err := w.gossip("a", "b", "x", second); err != nil {
			t.Fatal(err)
		}
		if w.best() != "g a b" {
			t.Fatalf("want the branch stored beside the best chain, got %s", w.best())
		}
		w.reopenWithRisingNames()
		if _, err := w.fetch("z"); w.best() != want {
			t.Errorf("want the chain %s, got %s and %v", want, w.best(), err)
		}
	}
}

func TestPanicAtAStoredSideBlockIsLoggedAndHidesNoRefusal(t *testing.T) {
	for second, want := range map[string]string{"y": "g x y z", "w": "g a b"} {
		w := newWorld(t)
		w.draw("g─a─b\n└─x─"+second+"─z", nil)
		if err := w.gossip("a", "b", "x", second); err != nil {
			t.Fatal(err)
		}
		log := w.reopenWith(ledger.Config{CheckHeader: func(h chain.Header) error {
			switch h.Data {
			case "x":
				panic("a bug of the program")
			case "w":
				return errors.New("a bad note")
			}
			return nil
		}})
		if _, err := w.fetch("z"); w.best() != want || !strings.Contains(log.String(), "a bug of the program") {
			t.Errorf("want the chain %s and the panic in the log, got %s, %v and %s", want, w.best(), err, log)
		}
	}
}

func TestFirstPanicOfTheRulesForAHeaderCountsUnlessOneRefuses(t *testing.T) {
	accept := func() error { return nil }
	refuse := func() error { return errors.New("a bad note") }
	fail := func() error { panic("a bug of the program") }
	for name, row := range map[string]struct {
		header, link func() error
		want         string // the rule that has panicked, or "" for a refusal
	}{
		"a panic at the link":          {accept, fail, "CheckLink"},
		"two panics":                   {fail, fail, "CheckHeader"},
		"a panic before an acceptance": {fail, accept, "CheckHeader"},
		"a panic before a refusal":     {fail, refuse, ""},
	} {
		w := newWorld(t)
		w.draw("g─a", nil)
		log := w.reopenWith(ledger.Config{
			CheckHeader: func(chain.Header) error { return row.header() },
			CheckLink:   func(_, _ chain.Header) error { return row.link() },
		})
		_, err := w.fetch("a")
		got := ""
		if panicked, ok := errors.AsType[*chain.RulePanicError](err); ok {
			got = panicked.Rule
		}
		if got != row.want || errors.Is(err, chain.ErrInvalid) != (row.want == "") || strings.Count(log.String(), "stack=") != 1 {
			t.Errorf("%s: want %q and one stack, got %v and %s", name, row.want, err, log)
		}
	}
}
