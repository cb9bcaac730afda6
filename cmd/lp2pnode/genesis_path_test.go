package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/node"
)

func TestGenesisPathMayLeaveADirectoryThatDoesNotExist(t *testing.T) {
	dir, want := t.TempDir(), node.LANParams()
	if err := os.WriteFile(filepath.Join(dir, "union.json"), want.Canonical(), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := readGenesis(dir+"/host/../union.json", nil); err != nil || got.ChainID != want.ChainID {
		t.Errorf("want chain %s, got %q, %v", want.ChainID, got.ChainID, err)
	}
}
