package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
)

// newImportDesk has the file genesis.json, and the exports short and long of two branches with 2 and 3 blocks.
func newImportDesk(t *testing.T) *desk {
	d := &desk{t: t, dir: t.TempDir(), env: []string{"XDG_DATA_HOME=" + t.TempDir(), "LP2P_MIN_FREE_MIB=1"}}
	for name, blocks := range map[string]int{"short": 2, "long": 3} {
		miner := newDesk(t, func(cfg *node.Config) { cfg.Params.Timestamp = 1000 })
		miner.dir = d.dir
		miner.mine(blocks)
		miner.want("chain export @"+name+" --api "+miner.env[0][len("LP2P_API="):], exitSuccess, "")
		if err := os.WriteFile(filepath.Join(d.dir, "genesis.json"), miner.node.Rules().Params.Canonical(), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

func TestImportSaysWhichBranchHasWon(t *testing.T) {
	d := newImportDesk(t)
	for _, dir := range []string{"a", "b"} {
		d.want("chain import @short --genesis @genesis.json --json --data-dir @"+dir, exitSuccess, `"reverted":false,"side_branch":false`)
	}
	d.want("chain import @long --data-dir @a", exitSuccess, `^3 blocks added[^\n]*\nThe imported branch has won, .* ended in block 2, is reverted\. .* lp2pnode forks [^\n]*\n$`)
	d.want("chain import @long --data-dir @a", exitSuccess, `^0 blocks added[^\n]*\n$`)
	d.want("chain import @long --data-dir @b --json", exitSuccess, `"reverted":true,"side_branch":false`)

	d.want("chain import @long --genesis @genesis.json --data-dir @c", exitSuccess, "")
	d.want("chain import @short --data-dir @c --json", exitSuccess, `"reverted":false,"side_branch":true`)
	d.want("chain import @short --data-dir @c", exitSuccess, `^0 blocks added[^\n]*\n$`)
}

func TestImportIntoANewDirectorySaysIfItsNodeWillBeOpen(t *testing.T) {
	d := newImportDesk(t)
	d.want("chain import @short --genesis @genesis.json --data-dir @open", exitSuccess, `will be open, .* copy members\.json from a member into \S+open before`)
	d.want("chain import @short --data-dir @open --json", exitSuccess, `"open":true.*skipped: [^\n]*\n$`)
	for dir, file := range map[string]string{"member": "members.json", "configured": datadir.SettingsName} {
		path := filepath.Join(d.dir, dir, file)
		if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("members-only = true\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		d.want("chain import @short --genesis @genesis.json --data-dir @"+dir, exitSuccess, `2 blocks added[^\n]*\n$`)
	}
}
