package outbox

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestReplacementsAreNoEntriesAndLeaveWithTheirNonces(t *testing.T) {
	rules, txs := signed(t)
	dir := t.TempDir()
	a, b := New(dir, rules), New(dir, rules)
	err := errors.Join(a.Lock(t.Context(), 0), a.AddReplacements(txs), a.Remove(map[chain.Hash]bool{txs[2].ID(): true}), a.Prune(Mark{Nonce: 1}))
	a.Unlock()
	if err := errors.Join(err, b.Lock(t.Context(), 0)); err != nil {
		t.Fatal(err)
	}
	defer b.Unlock()
	if got := b.Replacements(); len(got) != 1 || got[0].ID() != txs[1].ID() || len(b.Entries()) > 0 {
		t.Errorf("want only a replacement with nonce 1, got %v and the entries %v", got, b.Entries())
	}
	if files, _ := filepath.Glob(filepath.Join(dir, "*.jsonl")); len(files) > 0 {
		t.Errorf("%q would be read as batches", files)
	}
	if err := b.Prune(Mark{Nonce: 2}); err != nil {
		t.Fatal(err)
	}
	if files, _ := filepath.Glob(filepath.Join(dir, "*"+replacementsSuffix)); len(files) > 0 {
		t.Errorf("all nonces are settled, but the outbox still has %q", files)
	}
}

func TestDamagedReplacementsDoNotBlockTheKey(t *testing.T) {
	rules, txs := signed(t)
	dir := t.TempDir()
	damaged := filepath.Join(dir, "0-damaged"+replacementsSuffix)
	box := New(dir, rules)
	if err := errors.Join(os.WriteFile(damaged, txs[0].Raw()[:100], 0o600), box.Lock(t.Context(), 0)); err != nil {
		t.Fatal(err)
	}
	defer box.Unlock()
	if _, err := os.Stat(damaged); !errors.Is(err, os.ErrNotExist) || len(box.Replacements()) > 0 {
		t.Errorf("want the file removed, got %v and %v", err, box.Replacements())
	}
}

func TestBatchStaysIfItsRemainderCannotBeWritten(t *testing.T) {
	rules, txs := signed(t)
	box := New(t.TempDir(), rules)
	if err := errors.Join(box.Lock(t.Context(), 0), box.AddReplacements(txs)); err != nil {
		t.Fatal(err)
	}
	defer box.Unlock()
	box.dir = filepath.Join(box.dir, "missing")
	if err := box.Remove(map[chain.Hash]bool{txs[0].ID(): true}); err == nil || len(box.Replacements()) != len(txs) {
		t.Errorf("want an error and the whole batch, got %v and %v", err, box.Replacements())
	}
}

func TestReplacementsThatExceedOneFileCanBeRead(t *testing.T) {
	tier.Need(t, tier.Slow)
	rules, txs := signed(t)
	many := slices.Repeat(txs[:1], maxFileBytes/len(txs[0].Raw()))
	dir := t.TempDir()
	a, b := New(dir, rules), New(dir, rules)
	err := errors.Join(a.Lock(t.Context(), 0), a.AddReplacements(many))
	a.Unlock()
	if err := errors.Join(err, b.Lock(t.Context(), 0)); err != nil {
		t.Fatal(err)
	}
	defer b.Unlock()
	if got := len(b.Replacements()); got != len(many) {
		t.Errorf("want %d replacements, got %d", len(many), got)
	}
}
