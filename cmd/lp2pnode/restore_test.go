package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// outputOf runs a command that has to succeed, and returns both of its streams.
func outputOf(t *testing.T, args ...string) string {
	t.Helper()
	code, out, errs := execute(t, nil, args...)
	if code != exitSuccess {
		t.Fatalf("%s: status %d: %s%s", args, code, out, errs)
	}
	return out + errs
}

// stoppedMiner returns the data directory of a mined chain, which has a node key.
func stoppedMiner(t *testing.T) string {
	dir := t.TempDir()
	addChain(t, dir)
	write(t, filepath.Join(dir, "node.key"), keys.Generate().Text())
	return dir
}

func TestRestoreSaysWhatHasBecomeOfTheNodeKey(t *testing.T) {
	miner := stoppedMiner(t)
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	if printed := outputOf(t, "backup", snapshot, "--snapshot", "--data-dir", miner); !strings.Contains(printed, "It has the node key") {
		t.Errorf("the snapshot does not mention the key:\n%s", printed)
	}
	same, err := os.ReadFile(filepath.Join(miner, "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	const added, kept = "has the identity and the coins", "keeps its own node key"
	for name, c := range map[string]struct{ backup, key, text, field string }{
		"no key":                   {snapshot, "", added, `"added_keys":["node.key"]`},
		"the same key":             {snapshot, string(same) + "\n", "", ""},
		"another key":              {snapshot, keys.Generate().Text(), kept, `"left_out":["node.key"]`},
		"a damaged key":            {snapshot, "damaged", kept, `"left_out":["node.key"]`},
		"no snapshot, another key": {miner, keys.Generate().Text(), "", ""},
	} {
		restore := func(flags ...string) string {
			dir := t.TempDir()
			if c.key != "" {
				write(t, filepath.Join(dir, "node.key"), c.key)
			}
			return outputOf(t, append([]string{"restore", c.backup, "--quick", "--data-dir", dir}, flags...)...)
		}
		printed := restore()
		for _, text := range []string{added, kept} {
			if strings.Contains(printed, text) != (text == c.text) {
				t.Errorf("%s: want %q, got:\n%s", name, c.text, printed)
			}
		}
		if printed := restore("--json"); !strings.Contains(printed, c.field) || c.field == "" && strings.Contains(printed, "node.key") {
			t.Errorf("%s: want %q, got:\n%s", name, c.field, printed)
		}
	}
}

func TestSnapshotWarnsOfALinkedNodeKey(t *testing.T) {
	miner := stoppedMiner(t)
	key := filepath.Join(miner, "node.key")
	if err := os.Rename(key, key+".mounted"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(key+".mounted", key); err != nil {
		t.Skip("it needs symbolic links:", err)
	}
	printed := outputOf(t, "backup", filepath.Join(t.TempDir(), "snapshot"), "--snapshot", "--data-dir", miner)
	if !strings.Contains(printed, "node.key, because a copy follows no links") || strings.Contains(printed, "It has the node key") {
		t.Errorf("want a warning about the key, got:\n%s", printed)
	}
}

func TestMinersSnapshotIsNotTakenForANode(t *testing.T) {
	parent := t.TempDir()
	usual := filepath.Join(parent, "lp2pnode")
	snapshot := usual + "-snapshot"
	restored := usual + "-restored"
	outputOf(t, "backup", snapshot, "--snapshot", "--data-dir", stoppedMiner(t))
	if err := userdir.CheckNew(parent, parent); err != nil {
		t.Errorf("the directory above a snapshot is refused: %v", err)
	}
	outputOf(t, "restore", snapshot, "--quick", "--data-dir", restored)
	if got := dirsBeside(usual); !slices.Equal(got, []string{restored}) {
		t.Errorf("want only the restored directory, got %q", got)
	}
	write(t, filepath.Join(snapshot, tokenName), "as a node leaves it")
	if got := dirsBeside(usual); !slices.Contains(got, snapshot) {
		t.Errorf("want the snapshot on which a node has run, got %q", got)
	}
}
