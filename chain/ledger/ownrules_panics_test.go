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

// buggyWorld has a program whose rule for headers panics at each block whose name begins with p.
type buggyWorld struct {
	*world
	atP func() error // what the rule does there
	log bytes.Buffer
}

func newBuggyWorld(t *testing.T) *buggyWorld {
	w := &buggyWorld{world: newWorld(t), atP: func() error { panic("a bug of the program") }}
	cfg := ledger.Config{Now: func() time.Time { return w.now }, Logger: slog.New(slog.NewTextHandler(&w.log, nil))}
	cfg.CheckTransaction = refuseBadTexts
	cfg.CheckHeader = func(h chain.Header) error {
		if strings.HasPrefix(h.Data, "p") {
			return w.atP()
		}
		return nil
	}
	var err error
	if w.ledger, err = ledger.Open(w.store, w.rules, cfg); err != nil {
		t.Fatal(err)
	}
	return w
}

// requireFault takes the name of a block and that of a rule, or "" for no fault.
func (w *buggyWorld) requireFault(want string) {
	w.t.Helper()
	got := ""
	if p := w.ledger.RulePanic(); p != nil {
		got = w.names[p.Block.Hash] + " " + p.Rule
	}
	if got != want {
		w.t.Errorf("want the fault %q, got %q", want, got)
	}
}

// fetchBranch adds blocks as sync does after it has checked the headers up to a later block. It requires a panic.
func (w *buggyWorld) fetchBranch(proved string, names ...string) {
	w.t.Helper()
	_, err := w.fetch(names...)
	panicked, ok := errors.AsType[*chain.RulePanicError](err)
	if !ok {
		w.t.Fatalf("want a panic, got %v", err)
	}
	w.ledger.NoteProvedWork(panicked, w.states[proved].Work)
}

func (w *buggyWorld) mustFetch(names ...string) {
	w.t.Helper()
	if _, err := w.fetch(names...); err != nil {
		w.t.Fatal(err)
	}
}

func TestPanicIsAFaultUntilTheChainHasTheProvedWork(t *testing.T) {
	w := newBuggyWorld(t)
	w.draw(`
		g─a─b─c─d─e
		  └─x─p─y─z`, nil)
	w.mustFetch("a", "b", "c")
	w.fetchBranch("p", "x", "p")
	w.requireFault("") // The branch has only as much work.
	w.fetchBranch("z", "p", "y", "z")
	w.requireFault("p CheckHeader")
	w.fetchBranch("y", "p") // A peer that has less takes nothing back.
	w.mustFetch("d")
	w.requireFault("p CheckHeader")
	w.mustFetch("e")
	w.requireFault("")
}

func TestFaultEndsOnceTheRuleHasJudgedTheBlock(t *testing.T) {
	for _, verdict := range []error{nil, errors.New("a bad note")} {
		w := newBuggyWorld(t)
		w.draw("g─a─p─y─z", nil)
		w.fetchBranch("z", "a", "p", "y")
		w.requireFault("p CheckHeader")
		w.atP = func() error { return verdict }
		if _, err := w.fetch("p"); errors.Is(err, chain.ErrInvalid) != (verdict != nil) {
			t.Errorf("with the verdict %v, got %v", verdict, err)
		}
		w.requireFault("")
	}
}

func TestOnlyAPanicAtAnOtherwiseValidBlockIsAFault(t *testing.T) {
	for name, row := range map[string]struct {
		block, parent, texts string
		pays                 uint64
		want                 error
		fault                string
	}{
		"a header":                          {"p", "a", "", 0, chain.ErrRulePanicked, "p CheckHeader"},
		"a transaction":                     {"b", "a", "good panic panic", 0, chain.ErrRulePanicked, "b CheckTransaction"},
		"a header and a transaction":        {"p", "a", "panic good", 1, chain.ErrRulePanicked, "p CheckHeader"},
		"a rival of the tip":                {"p", "g", "", 0, chain.ErrRulePanicked, ""},
		"a refusal":                         {"b", "a", "bad", 0, chain.ErrInvalid, ""},
		"a refusal after a header's panic":  {"p", "a", "bad", 0, chain.ErrInvalid, ""},
		"a refusal after another panic":     {"b", "a", "panic bad", 0, chain.ErrInvalid, ""},
		"a block that spends more than all": {"p", "a", "", 5000, chain.ErrInvalidState, ""},
	} {
		for way, add := range map[string]func(*buggyWorld) error{
			"gossip": func(w *buggyWorld) error { return w.gossip("a", row.block) },
			"sync":   func(w *buggyWorld) error { _, err := w.fetch("a", row.block); return err },
		} {
			t.Run(name+" by "+way, func(t *testing.T) {
				w := newBuggyWorld(t)
				var txs []*chain.Transaction
				for nonce, text := range strings.Fields(row.texts) {
					txs = append(txs, w.text("bob", uint64(nonce), text))
				}
				if row.pays > 0 {
					txs = append(txs, w.pay("alice", "bob", 0, row.pays))
				}
				w.grow("a", "g")
				w.grow(row.block, row.parent, txs...)
				if err := add(w); !errors.Is(err, row.want) {
					t.Errorf("want %v, got %v", row.want, err)
				}
				w.requireFault(row.fault)
				if stacks := strings.Count(w.log.String(), "stack="); stacks > 1 {
					t.Errorf("the log has %d stacks for one block", stacks)
				}
			})
		}
	}
}

func TestPanicAtABlockThatCannotBeAddedYetIsNoFault(t *testing.T) {
	w := newBuggyWorld(t)
	w.draw("g─a─p", nil)
	if err := w.ledger.CheckBlock(fromPeer, w.fresh("a")); err != nil {
		t.Fatal(err)
	}
	if err := w.gossip("p"); !errors.Is(err, chain.ErrRulePanicked) {
		t.Errorf("before its parent is stored: want a panic, got %v", err)
	}
	w.requireFault("")

	w.mustFetch("a")
	parent := w.states["a"]
	w.seal("p2", parent, parent.NextHeader(addressOf(w.rules, "miner"), "p2", uint64(w.now.Add(24*time.Hour).UnixMilli())), nil)
	if err := w.gossip("p2"); !errors.Is(err, chain.ErrFuture) {
		t.Errorf("ahead of the clock: want %v, got %v", chain.ErrFuture, err)
	}
	w.requireFault("")
}

func TestPanicsAtLighterBlocksHideNoFault(t *testing.T) {
	w := newBuggyWorld(t)
	w.draw("g─p─y─z", nil)
	w.fetchBranch("z", "p")
	for i := range 40 {
		name := fmt.Sprint("p", i)
		w.grow(name, "g")
		w.fetchBranch(name, name)
	}
	w.requireFault("p CheckHeader")
	w.atP = func() error { return errors.New("a bad note") }
	if _, err := w.fetch("p"); !errors.Is(err, chain.ErrInvalid) {
		t.Fatalf("want a refusal, got %v", err)
	}
	w.requireFault("p0 CheckHeader")
}

func TestRepeatedPanicDoesNotExecuteTheBranchAgain(t *testing.T) {
	w := newBuggyWorld(t)
	w.draw(`
		g─a─b
		└─x─p─z`, nil)
	w.mustFetch("a", "b", "x")
	reads := 0
	w.read = func() { reads++ }
	w.fetchBranch("z", "p")
	first := reads
	w.fetchBranch("z", "p")
	if first == 0 || reads != first {
		t.Errorf("want blocks read only at the first panic, got %d and then %d", first, reads-first)
	}
}
