package userdir

import (
	"os"
	"path/filepath"
	"testing"
)

// The frozen data of the releases lacks this file, because only a command on a terminal writes it.
func TestHandoverThatAReleaseHasWrittenIsRead(t *testing.T) {
	trial := t.TempDir()
	ledger := filepath.Join(t.TempDir(), "lp2pnode-union")
	if err := os.WriteFile(filepath.Join(trial, "default.txt"), []byte(ledger+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := HandedOverTo(trial); got != ledger {
		t.Errorf("want %s, got %q", ledger, got)
	}
}
