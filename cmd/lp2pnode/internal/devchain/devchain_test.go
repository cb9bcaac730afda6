package devchain

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// prepare requires that a directory ends with the three funded keys and nothing else, and returns its genesis file.
func prepare(t *testing.T, dir string) string {
	t.Helper()
	check(t, Prepare(dir))
	if got := FundedKeys(dir); !slices.Equal(got, keyNames) || !IsIn(dir) {
		t.Errorf("want the funded keys %v, got %v", keyNames, got)
	}
	if got := list(t, dir); got != "genesis.json keys" {
		t.Errorf("want only the genesis file and the keys, got %s", got)
	}
	return genesisIn(t, dir)
}

func genesisIn(t *testing.T, dir string) string {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(dir, node.GenesisFile))
	check(t, err)
	return string(raw)
}

func list(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	check(t, err)
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return strings.Join(names, " ")
}

func TestEachDirectoryGetsItsOwnChainAndKeepsIt(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new", "dev")
	first := prepare(t, dir)
	if prepare(t, dir) != first {
		t.Error("want the same chain at the second start")
	}
	if prepare(t, t.TempDir()) == first {
		t.Error("want another chain in another directory")
	}
}

func TestInterruptedPreparationIsCompletedOrRepeated(t *testing.T) {
	afterGenesis := t.TempDir()
	check(t, stage(afterGenesis))
	if !IsIn(afterGenesis) {
		t.Error("want a directory with the genesis file to count as a development chain")
	}
	if want := genesisIn(t, afterGenesis); prepare(t, afterGenesis) != want {
		t.Error("want the genesis file to stay")
	}

	beforeGenesis := t.TempDir()
	check(t, stage(beforeGenesis))
	check(t, os.Remove(filepath.Join(beforeGenesis, node.GenesisFile)))
	prepare(t, beforeGenesis)
}

func TestDirectoryWithAnotherChainOrOtherKeysIsRefusedUnchanged(t *testing.T) {
	devGenesis := prepare(t, t.TempDir())
	write := func(dir, name, text string) { check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)) }
	addAlice := func(dir string) {
		_, err := keys.Open(filepath.Join(dir, keysName)).Add("alice", keys.Generate(), keys.Passphrase{})
		check(t, err)
	}
	for name, fill := range map[string]func(dir string){
		"another chain":             func(dir string) { write(dir, node.GenesisFile, string(node.LANParams().Canonical())) },
		"a node key":                func(dir string) { write(dir, "node.key", "") },
		"other keys":                addAlice,
		"a peer of such a chain":    func(dir string) { write(dir, node.GenesisFile, devGenesis) },
		"a peer with its own alice": func(dir string) { write(dir, node.GenesisFile, devGenesis); addAlice(dir) },
		"funded keys on another chain": func(dir string) {
			write(dir, node.GenesisFile, strings.Replace(prepare(t, dir), "development", "production", 1))
		},
	} {
		dir := t.TempDir()
		fill(dir)
		before := list(t, dir)
		err := Prepare(dir)
		if err == nil || !strings.Contains(err.Error(), "choose a new directory") || IsIn(dir) || list(t, dir) != before {
			t.Errorf("%s: want a refusal and only %s, got %v and %s", name, before, err, list(t, dir))
		}
	}
}

func TestDiskWithoutSyncsKeepsItsDataOnlyUntilAPowerCut(t *testing.T) {
	memory := vfs.NewCrashableMem()
	disk := WithoutSyncs(memory)
	check(t, datadir.Replace(disk, "/file", []byte("text")))
	_, err := disk.Stat("/file")
	check(t, err)
	if _, err := memory.CrashClone(vfs.CrashCloneCfg{}).Stat("/file"); err == nil {
		t.Error("want no sync")
	}
	if vfs.Root(WithoutSyncs(vfs.Default)) != vfs.Default { // The node takes locks and checks links only on the real disk.
		t.Error("want the real disk to be recognized")
	}
}
