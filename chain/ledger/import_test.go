package ledger_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// lines returns the canonical bytes of named blocks as a file has them.
func (w *world) lines(names ...string) string {
	var b strings.Builder
	for _, name := range names {
		b.Write(w.blocks[name].Raw())
		b.WriteByte('\n')
	}
	return b.String()
}

func (w *world) importText(text string) (added, known uint64, err error) {
	got, err := w.ledger.Import(w.t.Context(), strings.NewReader(text), ledger.ImportOptions{})
	return got.Added, got.Known, err
}

func TestImportChecksEveryRuleAndResumes(t *testing.T) {
	w := newWorld(t)
	pay := w.pay("alice", "bob", 0, 10)
	forged := w.pay("alice", "bob", 0, 20)
	forged.Signature[3] ^= 1
	forged = chain.NewTransaction(*forged)
	w.draw("g─a─b─c─d─e\n└─x─y", map[string][]*chain.Transaction{"b": {pay}})
	w.grow("forged", "b", forged)
	w.grow("poor", "c", w.pay("bob", "alice", 0, 1_000_000))
	for _, row := range []struct {
		name, text   string
		added, known uint64
		wrong        string
		kind         error
	}{
		{"nothing", "", 0, 0, "", nil},
		{"genesis and two", w.lines("g", "a", "b"), 2, 1, "", nil},
		{"the same file again", w.lines("g", "a", "b", "c"), 1, 3, "", nil},
		{"without the last end of line", strings.TrimSuffix(w.lines("c"), "\n"), 0, 1, "", nil},
		{"a side branch", w.lines("x", "y"), 2, 0, "", nil},
		{"an object that is not a block", w.lines("a") + "{}\n", 0, 1, "line 2: ", chain.ErrInvalid},
		{"an empty line", w.lines("a") + "\n" + w.lines("b") + "{}", 0, 2, "line 4: ", chain.ErrInvalid},
		{"Windows line ends", strings.ReplaceAll(w.lines("c"), "\n", " \r\n"), 0, 1, "", nil},
		{"a forged signature", w.lines("a", "forged"), 0, 1, "line 2: transaction", chain.ErrInvalid},
		{"a block that cannot be executed", w.lines("poor", "d"), 0, 0, "line 1: block", chain.ErrInvalidState},
		{"valid blocks before an invalid one", w.lines("d", "e") + "[]\n", 2, 0, "line 3: ", chain.ErrInvalid},
		{"an endless line", w.lines("a") + strings.Repeat("x", 500_000), 0, 1, "line 2: rule size: want a block of at most 100000 bytes", chain.ErrInvalid},
	} {
		added, known, err := w.importText(row.text)
		if added != row.added || known != row.known || !errors.Is(err, row.kind) || err != nil && !strings.HasPrefix(err.Error(), row.wrong) {
			t.Errorf("%s: want %d added, %d known, %q; got %d, %d, %v", row.name, row.added, row.known, row.wrong, added, known, err)
		}
	}
	w.requireBest("g a b c d e")
	other := newWorld(t)
	other.now = w.now
	if _, _, err := other.importText(w.lines("b")); !errors.Is(err, chain.ErrUnknownParent) {
		t.Errorf("a block without its parent: got %v", err)
	}
	foreign := bytes.Replace(w.blocks["g"].Raw(), []byte(`"data":""`), []byte(`"data":"x"`), 1)
	if _, _, err := w.importText(string(foreign)); err == nil {
		t.Error("the genesis of another chain was accepted")
	}
}

func TestImportSaysWhatIsWrongWithALineThatIsNoJSON(t *testing.T) {
	w := newWorld(t)
	const line = `{"data":wrong}`
	_, want := w.rules.DecodeBlock([]byte(line))
	if _, _, err := w.importText(line); fmt.Sprint(err) != fmt.Sprint("line 1: ", want) {
		t.Errorf("want %v, got %v", want, err)
	}
}

func TestImportNamesAGap(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b─c─d─e\n└─x─y─z", nil)
	for _, row := range []struct{ blocks, want string }{
		{"d e", "this is block 4, and the tip is block 0, so first import blocks 1 to 3"},
		{"c", "this is block 3, and the tip is block 0, so first import blocks 1 to 2"},
		{"g a b d", "this is block 4, and the tip is block 2, so first import block 3"},
		{"y", "this is block 2, and the tip is block 2 of another branch or chain"},
		{"z", "this is block 3, and the tip is block 2 of another branch or chain"},
	} {
		_, _, err := w.importText(w.lines(strings.Fields(row.blocks)...))
		if !errors.Is(err, chain.ErrUnknownParent) || !strings.Contains(err.Error(), row.want) {
			t.Errorf("%s: want %q, got %v", row.blocks, row.want, err)
		}
	}
}

// TestImportAddsManyBlocksInWindows checks that progress is reported after each window.
func TestImportAddsManyBlocksInWindows(t *testing.T) {
	w := newWorld(t)
	var names []string
	parent := "g"
	for i := range 1200 {
		name := fmt.Sprint("n", i)
		w.grow(name, parent)
		names, parent = append(names, name), name
	}
	w.now = w.now.Add(time.Hour)
	var progress []uint64
	got, err := w.ledger.Import(t.Context(), strings.NewReader(w.lines(names...)), ledger.ImportOptions{
		Progress: func(i ledger.Imported) { progress = append(progress, i.Added) },
	})
	if err != nil || got.Added != 1200 || w.ledger.Tip().Tip.Height != 1200 || fmt.Sprint(progress) != "[512 1024 1200]" {
		t.Fatalf("%+v, %v, progress %d", got, err, progress)
	}
}

func TestImportWaitsWhileWritesArePaused(t *testing.T) {
	w := newWorld(t)
	w.draw("g─a─b", nil)
	w.ledger.PauseWrites("the disk is full")
	done := make(chan error, 1)
	go func() {
		_, _, err := w.importText(w.lines("a", "b"))
		done <- err
	}()
	for range 3 { // the import checks again at every change, and keeps waiting
		w.ledger.PauseWrites("still")
	}
	select {
	case err := <-done:
		t.Fatalf("want the import to wait, got %v", err)
	default:
	}
	w.ledger.PauseWrites("")
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	w.requireBest("g a b")
	w.grow("c", "b")
	w.ledger.PauseWrites("the disk is full")
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, err := w.ledger.Import(ctx, strings.NewReader(w.lines("c")), ledger.ImportOptions{})
		done <- err
	}()
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}

// FuzzImport checks that the ledger is consistent after any input.
func FuzzImport(f *testing.F) {
	w := newWorld(f)
	w.draw("g─a─b\n└─x─y─z", map[string][]*chain.Transaction{"b": {w.pay("alice", "bob", 0, 10)}})
	f.Add(w.lines("g", "a", "b"))
	f.Add(w.lines("x", "y", "z") + "\n\n")
	f.Add(w.lines("b", "a") + "{}")
	f.Add(" ")
	f.Add("\xff\xfe\r\x00\n\x00")
	f.Fuzz(func(t *testing.T, text string) {
		got, err := w.ledger.Import(t.Context(), strings.NewReader(text), ledger.ImportOptions{})
		blank := input.Trim(string(input.Text([]byte(text)))) == ""
		if lines := uint64(strings.Count(text, "\n") + 1); got.Added+got.Known > lines || err == nil && got.Added+got.Known == 0 && !blank {
			t.Errorf("%+v of %d lines: %v", got, lines, err)
		}
		if tip, err := w.store.Tip(); err != nil || tip.Tip.Hash != w.ledger.Tip().Tip.Hash {
			t.Errorf("the tip is %s, the store's %s: %v", w.ledger.Tip().Tip.Hash, tip.Tip.Hash, err)
		}
	})
}

func TestImportReportsAConflictThatItsLastBlockReveals(t *testing.T) {
	w := newValidated(t, vfs.NewMem())
	w.draw("g─a", nil)
	wrong := chain.Validators{addressOf(w.rules, "carol"): 1}
	if err := w.finalize(1, "a", w.rules.Params.Validators, wrong); err != nil {
		t.Fatal(err)
	}
	if _, err := w.ledger.Import(t.Context(), bytes.NewReader(w.blocks["a"].Raw()), ledger.ImportOptions{}); !errors.Is(err, ledger.ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
}
