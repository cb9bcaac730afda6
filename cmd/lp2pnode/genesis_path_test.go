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

func TestTheDirectoryOfAValidatorMayHaveAComma(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("Union, 2026", 0o700); err != nil {
		t.Fatal(err)
	}
	for given, want := range map[string]int{"./Union, 2026/n1": 1, "./Union, 2026/n2=3": 1, "./n3,./n4": 2} {
		file := filepath.Join(t.TempDir(), "union.json")
		_, _, stderr := execute(t, nil, "genesis", "new", file, "--chain-id", "union", "--consensus", "authority", "--validator", given)
		if params, err := readGenesis(file, nil); err != nil || len(params.Validators) != want {
			t.Errorf("%s: want %s, got %v, %v: %s", given, count(want, "validator"), params.Validators, err, stderr)
		}
	}
}
