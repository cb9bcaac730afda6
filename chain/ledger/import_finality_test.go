package ledger_test

import (
	"errors"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

// export is a chain as files have it.
type export struct {
	blocks, finality string
	recoveries       []chain.Hash
}

func (w *world) export() export {
	w.t.Helper()
	var blocks, finality strings.Builder
	ctx, src := w.t.Context(), w.ledger.ExportSource()
	_, err := ledger.ExportFinality(ctx, src, &finality, w.rules.Genesis().Hash, 0, math.MaxUint64)
	if err := errors.Join(err, ledger.ExportBlocks(ctx, src, &blocks, 0, w.ledger.Tip().Tip.Height, nil)); err != nil {
		w.t.Fatal(err)
	}
	e := export{blocks: blocks.String(), finality: finality.String()}
	for _, r := range w.rules.Recoveries {
		e.recoveries = append(e.recoveries, r.Hash())
	}
	return e
}

func (w *world) importAll(e export) (ledger.ImportResult, error) {
	return w.ledger.Import(w.t.Context(), strings.NewReader(e.blocks), ledger.ImportOptions{Finality: strings.NewReader(e.finality), Recoveries: e.recoveries})
}

// requireImport imports e, and requires the tip and the decisions of the original.
func (w *world) requireImport(e export, original *world) {
	w.t.Helper()
	if result, err := w.importAll(e); err != nil || result.MissingFinal.Height > 0 {
		w.t.Fatalf("%+v, %v", result, err)
	}
	got, errGot := w.store.Finality().Proof()
	want, errWant := original.store.Finality().Proof()
	if errGot != nil || errWant != nil || want == nil || !reflect.DeepEqual(got, want) || w.ledger.Tip().Tip.Hash != original.ledger.Tip().Tip.Hash {
		w.t.Errorf("got %+v, %v at height %d, want %+v, %v", got, errGot, w.ledger.Tip().Tip.Height, want, errWant)
	}
}

func (w *world) proposal(from string, nonce uint64, validator string, power uint64) *chain.Transaction {
	return w.rules.Sign(chain.Transaction{To: chain.SystemAddress, Nonce: nonce, Data: chain.ProposeOrder(addressOf(w.rules, validator), power)}, key(from))
}

// handedOver returns the chain g─a─b─c─d─e. Carol joins alice in a, a recovery at c leaves her
// alone, and she makes d final.
func handedOver(t *testing.T) *world {
	t.Helper()
	w := newValidated(t, vfs.NewMem())
	carol := chain.Validators{addressOf(w.rules, "carol"): 1}
	both := chain.Validators{addressOf(w.rules, "carol"): 1, addressOf(w.rules, "alice"): 1}
	w.draw("g─a─b─c─d─e", map[string][]*chain.Transaction{"a": {w.proposal("alice", 0, "carol", 1)}})
	err := errors.Join(w.gossip("a", "b", "c", "d", "e"), w.finalize(1, "a", w.rules.Params.Validators, both), w.finalize(2, "b", both, both),
		w.ledger.Finality().Recover(chain.Recovery{Block: w.blocks["c"].Hash, Height: 3, Seq: 3, Validators: carol}), w.finalize(4, "d", carol, carol))
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestImportKeepsFinalityWhereverItWasInterrupted(t *testing.T) {
	original := handedOver(t)
	e, names := original.export(), strings.Fields("g a b c d e")
	if e.blocks != original.lines(names...) {
		t.Fatalf("want only blocks, got %s", e.blocks)
	}
	for cut, missing := range []uint64{1, 1, 2, 3, 4, 0, 0} {
		w := newValidated(t, vfs.NewMem())
		result, err := w.importAll(export{original.lines(names[:cut]...), e.finality, e.recoveries})
		copied, _ := w.store.Finality().IsCopy()
		if err != nil || result.MissingFinal.Height != missing || copied != (cut > 1) {
			t.Errorf("%d blocks: got %+v, %v, copy %t; want block %d missing", cut, result, err, copied, missing)
		}
		w.requireImport(e, original)
	}
}

// A validator whose clock was ahead has its own block as the tip until the others replace it.
func TestImportKeepsFinalityBeforeABlockOfAWrongClock(t *testing.T) {
	original := handedOver(t)
	original.now = original.now.Add(24 * time.Hour)
	s := original.states["e"]
	original.seal("early", s, s.NextHeader(addressOf(original.rules, "miner"), "", uint64(original.now.UnixMilli())), nil)
	if err := original.gossip("early"); err != nil {
		t.Fatal(err)
	}
	w := newValidated(t, vfs.NewMem())
	result, err := w.importAll(original.export())
	if !errors.Is(err, chain.ErrFuture) || !strings.HasPrefix(err.Error(), "line 7: ") || result.Added != 5 || result.MissingFinal.Height > 0 {
		t.Errorf("want five blocks, and the sixth refused, got %+v, %v", result, err)
	}
	if got, want := w.ledger.Final().Cursor, original.ledger.Final().Cursor; got != want {
		t.Errorf("want the final block %v, got %v", want, got)
	}
}

func TestExportWithoutFinalityMakesACopyThatGetsItLater(t *testing.T) {
	original, w := handedOver(t), newValidated(t, vfs.NewMem())
	_, _, err := w.importText(original.export().blocks)
	if copied, _ := w.store.Finality().IsCopy(); err != nil || !copied {
		t.Errorf("got copy %t, %v", copied, err)
	}
	w.requireImport(original.export(), original)

	original.grow("f", "e")
	_, _, err = original.importText(original.lines("f"))
	if copied, _ := original.store.Finality().IsCopy(); err != nil || copied {
		t.Errorf("a store that only catches up: got copy %t, %v", copied, err)
	}
}

func TestImportVerifiesFinality(t *testing.T) {
	original := handedOver(t)
	e := original.export()
	line := strings.SplitAfter(e.finality, "\n")
	for _, row := range []struct {
		finality, want string
		final          uint64
	}{
		{"", "line 1: not a file", 0},
		{e.blocks, "line 1: not a file", 0},
		{strings.Replace(e.finality, `"finality":1`, `"finality":2`, 1), "line 1: want version 1", 0},
		{newWorld(t).export().finality, "line 1: want genesis", 0},
		{line[0] + "{}", "line 2: rule form", 0},
		{line[0] + strings.Repeat("x", 100_000), "line 2: ", 0},
		{strings.Replace(e.finality, `"round":0`, `"round":1`, 1), "line 2: rule signature", 0},
		{line[0] + line[4], "line 2: rule signature", 0},
		{line[0] + line[1] + line[1], "line 3: rule form", 1},
		{line[0] + line[1] + strings.Replace(line[3], `"seq":3`, `"seq":2`, 1), "you have to trust it", 1},
		{strings.Replace(e.finality, `"seq":4`, `"seq":5`, 1), "line 5: rule signature", 3},
		{e.finality[:len(e.finality)-9], "line 5: rule form", 3},
	} {
		w := newValidated(t, vfs.NewMem())
		_, err := w.importAll(export{e.blocks, row.finality, e.recoveries})
		if got := w.ledger.Final().Height; err == nil || !strings.Contains(err.Error(), row.want) || got != row.final {
			t.Errorf("want %q and block %d final, got %v and %d", row.want, row.final, err, got)
		}
		w.requireImport(e, original)
	}
}

func TestExportOfAFormerValidatorHaltsNothing(t *testing.T) {
	w := handedOver(t)
	for _, seq := range []uint64{1, 9} {
		retired := newValidated(t, vfs.NewMem())
		alone := retired.rules.Params.Validators
		retired.draw("g─x", nil)
		if err := errors.Join(retired.gossip("x"), retired.finalize(seq, "x", alone, alone)); err != nil {
			t.Fatal(err)
		}
		if _, err := w.importAll(export{finality: retired.export().finality}); err == nil || w.ledger.Finality().Conflict() != nil {
			t.Errorf("decision %d: want an error and no conflict, got %v, %v", seq, err, w.ledger.Finality().Conflict())
		}
	}
}

func TestExportHasMoreDecisionsThanAPage(t *testing.T) {
	t.Parallel()
	w := newValidated(t, vfs.NewMem())
	parent, now := "g", w.rules.Params.Validators
	for i := range uint64(101) {
		name, next := fmt.Sprint("n", i), chain.Validators{addressOf(w.rules, "alice"): i + 2}
		w.grow(name, parent, w.proposal("alice", i, "alice", i+2))
		if err := errors.Join(w.gossip(name), w.finalize(i+1, name, now, next)); err != nil {
			t.Fatal(err)
		}
		parent, now = name, next
	}
	newValidated(t, vfs.NewMem()).requireImport(w.export(), w)
}

// FuzzImportFinality inserts text into the finality of an export.
func FuzzImportFinality(f *testing.F) {
	f.Add(uint16(92), "{\"recovery\":null}\n")
	f.Add(uint16(0), "")
	f.Fuzz(func(t *testing.T, at uint16, text string) {
		original, w := handedOver(t), newValidated(t, vfs.NewMem())
		e := original.export()
		i := int(at) % len(e.finality)
		_, _ = w.importAll(export{e.blocks, e.finality[:i] + text + e.finality[i:], e.recoveries})
		w.requireImport(e, original)
	})
}
