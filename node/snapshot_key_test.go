package node_test

import (
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
)

// snapshotOf gives the directory of cfg a key and a new chain, and writes /snapshot.
func snapshotOf(t *testing.T, cfg node.Config) {
	t.Helper()
	_, err := node.Address(cfg)
	succeed(t, err)
	d, err := node.OpenDirectory(cfg, node.Create)
	succeed(t, err)
	_, err = d.Snapshot(t.Context(), "/snapshot", nil)
	succeed(t, err, d.Close())
}

func TestMinersSnapshotRestoresOnlyAMissingNodeKey(t *testing.T) {
	mem := vfs.NewMem()
	snapshotOf(t, onDisk(mem))
	succeed(t, mem.MkdirAll("/other", 0o700), datadir.Replace(mem, "/other/node.key", []byte("own")))
	for dir, want := range map[string]string{"/new": fileText(t, mem, "/data/node.key"), "/other": "own"} {
		_, err := node.Restore(t.Context(), mem, "/snapshot", dir, nil)
		succeed(t, err)
		if fileText(t, mem, dir+"/node.key") != want {
			t.Errorf("%s has the wrong node key", dir)
		}
	}
}

func TestFailedRestoreRemovesOnlyTheNodeKeyThatItHasAdded(t *testing.T) {
	mem := vfs.NewMem()
	snapshotOf(t, onDisk(mem))
	succeed(t, mem.MkdirAll("/other", 0o700), datadir.Replace(mem, "/other/node.key", []byte("own")))
	for dir, want := range map[string]string{"/new": "LOCK", "/other": "LOCK node.key"} {
		if _, err := node.Restore(t.Context(), fullDisk{mem}, "/snapshot", dir, nil); err == nil || namesIn(mem, dir) != want {
			t.Errorf("%s: want a failure that leaves %s, got %v and %s", dir, want, err, namesIn(mem, dir))
		}
	}
}

func TestSnapshotOfAChainWithValidatorsCarriesNoNodeKey(t *testing.T) {
	mem := vfs.NewMem()
	cfg := onDisk(mem)
	own, err := node.Address(cfg)
	succeed(t, err)
	cfg.Params.Validators = chain.Validators{own: 1}
	snapshotOf(t, cfg)
	if names := namesIn(mem, "/snapshot"); strings.Contains(names, "node.key") {
		t.Errorf("the snapshot has %s", names)
	}
	succeed(t, datadir.Replace(mem, "/snapshot/node.key", []byte("planted")))
	_, err = node.Restore(t.Context(), mem, "/snapshot", "/new", nil)
	succeed(t, err)
	if names := namesIn(mem, "/new"); strings.Contains(names, "node.key") {
		t.Errorf("the restored directory has %s", names)
	}
}

func TestSnapshotReplacesTheNodeKeyThatAKilledOneHasLeft(t *testing.T) {
	mem := vfs.NewMem()
	succeed(t, mem.MkdirAll("/snapshot/backup.unfinished", 0o700), datadir.Replace(mem, "/snapshot/node.key", []byte("left")))
	snapshotOf(t, onDisk(mem))
	if fileText(t, mem, "/snapshot/node.key") != fileText(t, mem, "/data/node.key") {
		t.Error("the snapshot has the wrong node key")
	}
}
