package outbox

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// locked returns another program's view of a directory.
func locked(t *testing.T, dir string) *Outbox {
	t.Helper()
	rules, _ := signed(t)
	o := New(dir, rules)
	if err := o.Lock(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	return o
}

func TestCopyThatIsCutOrZeroedAnywhereNeverBlocksTheOutbox(t *testing.T) {
	_, txs := signed(t)
	dir := t.TempDir()
	o := locked(t, dir)
	name, errCopy := o.AddCopy(txs[:2])
	_, errAdd := o.Add(txs[2:])
	o.Unlock()
	path := filepath.Join(dir, name)
	whole, err := os.ReadFile(path)
	if err := errors.Join(errCopy, errAdd, err); err != nil {
		t.Fatal(err)
	}
	line := len(txs[0].Raw()) + 1
	zeroedFrom := func(n int) []byte { return append(whole[:n:n], make([]byte, len(whole)-n)...) }
	for what, c := range map[string]struct {
		content []byte
		entries int // of the copy
		isTorn  bool
	}{
		"whole":                     {whole, 2, false},
		"empty":                     {nil, 0, false},
		"cut after a line":          {whole[:line], 1, false},
		"cut in the first line":     {whole[:line/2], 0, true},
		"cut in the second line":    {whole[:line+1], 0, true},
		"zeroed":                    {zeroedFrom(0), 0, true},
		"zeroed from the next line": {zeroedFrom(line), 0, true},
	} {
		if err := os.WriteFile(path, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		o := locked(t, dir)
		got := o.Entries()
		o.Unlock()
		if len(got) != c.entries+1 || got[c.entries].ID() != txs[2].ID() {
			t.Errorf("%s: want %d entries and the synced one, got %v", what, c.entries, got)
		}
		if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) != c.isTorn {
			t.Errorf("%s: want only a torn copy removed, got %v", what, err)
		}
	}
}

func TestTornBatchOfACommandIsReportedAndKept(t *testing.T) {
	rules, txs := signed(t)
	dir := t.TempDir()
	o := locked(t, dir)
	name, err := o.Add(txs)
	o.Unlock()
	path := filepath.Join(dir, name)
	if err := errors.Join(err, os.Truncate(path, 10)); err != nil {
		t.Fatal(err)
	}
	refusal := New(dir, rules).Lock(t.Context(), 0)
	if _, err := os.Stat(path); refusal == nil || err != nil {
		t.Errorf("want an error and the file, got %v and %v", refusal, err)
	}
}
