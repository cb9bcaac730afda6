package node_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
)

func TestBackupRemovesTheRemainsOfAKilledOne(t *testing.T) {
	mem := vfs.NewMem()
	d, err := node.OpenDirectory(onDisk(mem), node.Create)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	running, err := store.LockDir("/backup", mem)
	if err := errors.Join(err, mem.MkdirAll("/backup/chain.tmp-KILLED27", 0o700), mem.MkdirAll("/other/chain.tmp-mine", 0o700)); err != nil {
		t.Fatal(err)
	}
	hasRemains := func(dir string) bool {
		names, _ := mem.List(dir)
		return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "chain.tmp-") })
	}
	if _, err := d.QuickBackup(t.Context(), "/backup", nil); !errors.As(err, new(*store.LockedError)) || !hasRemains("/backup") {
		t.Errorf("the files of a running backup must stay: %v", err)
	}
	if _, err := d.QuickBackup(t.Context(), "/other", nil); !errors.Is(err, node.ErrBackupDir) || !hasRemains("/other") {
		t.Errorf("a directory without a lock file holds no remains: %v", err)
	}
	if err := running.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := d.QuickBackup(t.Context(), "/backup", nil); err != nil || hasRemains("/backup") {
		t.Errorf("want the remains removed, got %v", err)
	}
}
