package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func namesIn(disk vfs.FS, dir string) string {
	names, _ := disk.List(dir)
	slices.Sort(names)
	return strings.Join(names, " ")
}

// backUp writes /backup of a new chain.
func backUp(t *testing.T, disk vfs.FS) {
	t.Helper()
	d, err := node.OpenDirectory(onDisk(disk), node.Create)
	succeed(t, err)
	_, err = d.Backup(t.Context(), "/backup", nil)
	succeed(t, err, d.Close())
}

// startChain gives /target a chain, which is the built-in one unless it gets another name.
func startChain(t *testing.T, disk vfs.FS, chainID string) {
	t.Helper()
	cfg := node.Config{FS: disk, DataDir: "/target", Params: node.LANParams()}
	cfg.Params.ChainID = chainID
	d, err := node.OpenDirectory(cfg, node.Create)
	succeed(t, err)
	succeed(t, d.Close(), datadir.Replace(disk, "/target/peers.json", []byte("of "+chainID)), datadir.Replace(disk, "/target/node.key", []byte("own")))
}

func TestEachBackupHasTheFilesThatTheTableGivesIt(t *testing.T) {
	mem := vfs.NewMem()
	cfg := onDisk(mem)
	cfg.MembersOnly = true
	n := nodetest.Open(t, cfg)
	succeed(t, mem.MkdirAll("/data/keys/labels", 0o700), datadir.Replace(mem, "/data/keys/labels/a.txt", []byte("clerk")))
	for _, entry := range datadir.Table {
		if _, err := mem.Stat("/data/" + entry.Name); err != nil {
			succeed(t, datadir.Replace(mem, "/data/"+entry.Name, []byte("saved")))
		}
	}
	succeed(t, mem.Remove("/data/catch-up.json"))
	_, errQuick := n.QuickBackup(t.Context(), "/backup", nil)
	_, errSnapshot := n.Snapshot(t.Context(), "/snapshot", nil)
	succeed(t, errQuick, errSnapshot)
	for dir, want := range map[string]string{
		"/backup":   "LOCK backup.json chain genesis.json group.json members.json",
		"/snapshot": "LOCK backup.json chain founding.json genesis.json group.json keys members.json node.key organisation.txt peers.json pin.txt",
	} {
		listed := datadir.Names(func(e datadir.Entry) bool {
			return e.Backups == datadir.InEveryBackup || e.Backups >= datadir.InMinedSnapshots && dir == "/snapshot"
		})
		slices.Sort(listed)
		if got := namesIn(mem, dir); got != want || got != "LOCK "+strings.Join(listed, " ") {
			t.Errorf("%s has %s, want %s, and the table lists %s", dir, got, want, listed)
		}
	}

	succeed(t, mem.MkdirAll("/target", 0o700), datadir.Replace(mem, "/target/peers.json", []byte("newer")))
	_, errTarget := node.QuickRestore(t.Context(), mem, "/snapshot", "/target", nil)
	_, errCopy := node.QuickRestore(t.Context(), mem, "/target", "/copy", nil)
	succeed(t, errTarget, errCopy)
	for name, want := range map[string]string{"peers.json": "newer", "founding.json": "saved", "keys/labels/a.txt": "clerk"} {
		if got := fileText(t, mem, "/target/"+name); got != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
	if names := namesIn(mem, "/copy"); strings.Contains(names, "keys") {
		t.Errorf("a data directory has passed for a snapshot: %s", names)
	}
}

func TestRestoreReplacesOnlyTheBuiltInChain(t *testing.T) {
	for name, c := range map[string]struct {
		chainID              string
		hasDatabase, hasMark bool
		refusal, aside       string
	}{
		"another chain":               {"other", true, false, "another chain, named other", ""},
		"another chain's genesis":     {"other", false, true, "another chain, named other", ""},
		"the chosen built-in chain":   {"lan", true, false, "already has a chain", ""},
		"a marked trial":              {"lan", true, true, "", "chain genesis.json peers.json provisional.txt"},
		"the built-in chain, emptied": {"lan", false, false, "", "genesis.json peers.json"},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			backUp(t, mem)
			startChain(t, mem, c.chainID)
			if !c.hasDatabase {
				succeed(t, mem.RemoveAll("/target/chain"))
			}
			if c.hasMark {
				succeed(t, trial.Mark(mem, "/target"))
			}
			before := namesIn(mem, "/target") + fileText(t, mem, "/target/genesis.json")
			_, err := node.Restore(t.Context(), fullDisk{mem}, "/backup", "/target", nil)
			if after := namesIn(mem, "/target") + fileText(t, mem, "/target/genesis.json"); err == nil || after != before {
				t.Fatalf("want a failure that leaves %s, got %v and %s", before, err, after)
			}
			_, err = node.Restore(t.Context(), mem, "/backup", "/target", nil)
			if c.refusal != "" {
				if err == nil || !strings.Contains(err.Error(), c.refusal) {
					t.Errorf("want the refusal %q, got %v", c.refusal, err)
				}
				return
			}
			succeed(t, err)
			if got := namesIn(mem, "/target/trial.old"); got != c.aside {
				t.Errorf("want %s set aside, got %s", c.aside, got)
			}
			if got := namesIn(mem, "/target"); got != "LOCK chain genesis.json node.key trial.old" {
				t.Errorf("the directory has %s", got)
			}
		})
	}
}

func TestFailedRestoreDoesNotReserveTheDirectoryForItsChain(t *testing.T) {
	mem := vfs.NewMem()
	backUp(t, mem)
	if _, err := node.Restore(t.Context(), fullDisk{mem}, "/backup", "/target", nil); err == nil || namesIn(mem, "/target") != "LOCK" {
		t.Errorf("want a failure that leaves nothing, got %v and %s", err, namesIn(mem, "/target"))
	}
}

func TestRestoreFillsAnEmptyChainOnAnotherDisk(t *testing.T) {
	tier.Need(t, tier.Slow)
	cfg := onDisk(vfs.Default)
	cfg.DataDir = t.TempDir()
	backup, disk, target := t.TempDir(), t.TempDir(), t.TempDir()
	d, err := node.OpenDirectory(cfg, node.Create)
	succeed(t, err)
	_, err = d.Backup(t.Context(), backup, nil)
	succeed(t, err, d.Close(), os.Mkdir(filepath.Join(disk, "lost+found"), 0o700))
	if err := os.Symlink(disk, filepath.Join(target, "chain")); err != nil {
		t.Skip("it needs symbolic links:", err)
	}
	_, err = node.Restore(t.Context(), vfs.Default, backup, target, nil)
	succeed(t, err)
	if names := namesIn(vfs.Default, disk); !strings.Contains(names, "MANIFEST") || !strings.Contains(names, "lost+found") {
		t.Errorf("the disk has %s", names)
	}
	cfg.DataDir = target
	d, err = node.OpenDirectory(cfg, node.ReadWrite)
	succeed(t, err)
	succeed(t, d.Verify(t.Context(), nil), d.Close())
}

// TestFillingAnEmptyChainSurvivesAFailureAtEachStep lets the disk fail for good, as a crash does, at each renaming.
func TestFillingAnEmptyChainSurvivesAFailureAtEachStep(t *testing.T) {
	for step := 0; ; step++ {
		mem := vfs.NewMem()
		backUp(t, mem)
		succeed(t, mem.MkdirAll("/target/chain", 0o700))
		var moved atomic.Int64
		failing := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
			isMove := op.Kind == errorfs.OpRename && strings.Count(filepath.ToSlash(op.Path), "/") == 4 && !strings.Contains(op.Path, ".partial")
			if isMove {
				moved.Add(1)
			}
			if moved.Load() > int64(step) && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
				return syscall.EIO
			}
			return nil
		}))
		_, failure := node.Restore(t.Context(), failing, "/backup", "/target", nil)
		if failure != nil {
			_, err := node.Restore(t.Context(), mem, "/backup", "/target", nil)
			succeed(t, err)
		}
		cfg := onDisk(mem)
		cfg.DataDir = "/target"
		cfg.Params, _ = node.ReadGenesis(mem, "/backup")
		d, err := node.OpenDirectory(cfg, node.ReadWrite)
		succeed(t, err)
		succeed(t, d.Verify(t.Context(), nil), d.Close())
		if failure == nil {
			if step < 3 {
				t.Errorf("the restore has moved only %d files", step)
			}
			return
		}
	}
}
