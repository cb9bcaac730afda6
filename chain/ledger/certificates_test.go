package ledger_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
)

// decided returns a chain with records in a, e and f, which has seen some of the decisions 1 to 8.
func decided(t *testing.T, disk vfs.FS, seen ...uint64) *world {
	t.Helper()
	w := newValidated(t, disk)
	w.draw("g─a─b─c─d─e─f─h─i─j─k\n  └─x", map[string][]*chain.Transaction{
		"a": {w.pay("alice", "bob", 0, 1)}, "e": {w.pay("alice", "bob", 1, 1)}, "f": {w.pay("alice", "bob", 2, 1)},
	})
	_, err := w.fetch(strings.Fields("a b c d e f h i j k")...)
	for _, seq := range seen {
		err = errors.Join(err, w.finalize(seq, strings.Fields("g a b c d e i j k")[seq], w.rules.Params.Validators, w.rules.Params.Validators))
	}
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// requireDates compares the blocks that the three receipts lead to, and the gaps.
func (w *world) requireDates(want string) {
	w.t.Helper()
	got := ""
	for nonce := range uint64(3) {
		r, err := w.ledger.Receipt(w.pay("alice", "bob", nonce, 1).ID())
		if err != nil || w.rules.VerifyFinality(r) != nil {
			w.t.Fatalf("want a final receipt, got %+v, %v", r, err)
		}
		got += r.Tip.Data + " "
	}
	gaps, err := w.store.Finality().Gaps(10)
	if got += fmt.Sprint(gaps); got != want || err != nil {
		w.t.Errorf("want %s, got %s, %v", want, got, err)
	}
}

func TestReceiptsKeepTheirDates(t *testing.T) {
	t.Parallel()
	const want = "b i i []"
	disk := vfs.NewMem()
	w := decided(t, disk, 1, 2, 3, 4, 5, 6, 7, 8)
	w.requireDates(want)
	if kept, err := w.store.Finality().Decisions(0, 10); len(kept) != 4 {
		t.Errorf("want only the decisions 2, 5, 6 and 8, got %d, %v", len(kept), err)
	}
	for _, other := range []*world{newValidated(t, vfs.NewMem()), decided(t, vfs.NewMem()), decided(t, vfs.NewMem(), 3, 8)} {
		other.requireImport(w.export(), w)
		other.requireDates(want)
	}
	restored := newValidated(t, vfs.NewMem())
	_, err := w.store.Backup(t.Context(), "backup", nil)
	empty := vfs.NewMem()
	_, cloneErr := vfs.Clone(disk, empty, "backup", "data")
	if err := errors.Join(err, cloneErr, restored.store.Close()); err != nil {
		t.Fatal(err)
	}
	restored.restart(empty)
	restored.requireDates(want)
}

func TestGapStaysUntilEachRecordHasItsFirstCertificate(t *testing.T) {
	w := decided(t, vfs.NewMem(), 8)
	alone, carol := w.rules.Params.Validators, chain.Validators{addressOf(w.rules, "carol"): 1}
	for _, row := range []struct {
		c       *chain.Certificate
		invalid bool
		want    string
	}{
		{w.certificate(2, "x", alone, alone), true, "k k k [{0 8}]"},
		{w.certificate(2, "b", carol, alone), true, "k k k [{0 8}]"},
		{w.certificate(2, "b", alone, carol), true, "k k k [{0 8}]"},
		{w.certificate(2, "k", alone, alone), true, "k k k [{0 8}]"},
		{w.certificate(9, "b", alone, alone), false, "k k k [{0 8}]"},
		{w.certificate(6, "i", alone, alone), false, "i i i [{0 6}]"},
		{w.certificate(2, "b", alone, alone), false, "b i i [{2 6}]"},
		{w.certificate(5, "e", alone, alone), false, "b i i []"},
	} {
		gaps, err := w.store.Finality().Gaps(1)
		if err == nil {
			_, err = w.store.Finality().FillGap(t.Context(), gaps[0], []*chain.Certificate{row.c})
		}
		if errors.Is(err, chain.ErrInvalid) != row.invalid {
			t.Errorf("decision %d at height %d: want invalid %t, got %v", row.c.Seq, row.c.Height, row.invalid, err)
		}
		w.requireDates(row.want)
	}
}

func TestImportLeavesNoGapAfterACrashAtAnyCommit(t *testing.T) {
	original := decided(t, vfs.NewMem(), 1, 2, 3, 4, 5, 6, 7, 8)
	disk := vfs.NewCrashableMem()
	w := newValidated(t, disk)
	var crashes []vfs.FS
	w.stored = func() { crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{})) }
	w.requireImport(original.export(), original)
	w.stored = nil
	finals := 0
	for _, crashed := range crashes {
		if err := w.store.Close(); err != nil {
			t.Fatal(err)
		}
		w.restart(crashed)
		if w.ledger.Final().Seq > 0 {
			finals++
			w.requireDates("b i i []")
		}
	}
	if finals == 0 {
		t.Errorf("none of %d commits has made a block final", len(crashes))
	}
}

func TestImportKeepsTheGapOfItsExport(t *testing.T) {
	original := decided(t, vfs.NewMem(), 1, 2, 8)
	w := newValidated(t, vfs.NewMem())
	w.requireImport(original.export(), original)
	w.requireDates("b k k [{2 8}]")
	if lacks, err := w.store.Finality().LacksCertificates(t.Context()); !lacks {
		t.Errorf("want missing certificates, got %v", err)
	}
}
