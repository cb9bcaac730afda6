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

// pausedDisk calls pause once, before a file with some name is created.
type pausedDisk struct {
	vfs.FS
	name  string
	pause func()
}

func (d *pausedDisk) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if d.name != "" && path == d.name {
		d.name = ""
		d.pause()
	}
	return d.FS.Create(path, category)
}

func TestBackupThatIsKilledAfterItsChainHasItsNameIsReplaced(t *testing.T) {
	open := func(disk vfs.FS, dir string) *node.Directory {
		cfg := onDisk(disk)
		cfg.DataDir = dir
		d, err := node.OpenDirectory(cfg, node.Create)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { d.Close() })
		return d
	}
	for _, next := range []string{"backup.json.partial", "genesis.json.partial"} {
		mem := vfs.NewMem()
		other := open(mem, "/other")
		disk := &pausedDisk{FS: mem, name: mem.PathJoin("/backup", next), pause: func() {
			if _, err := vfs.Clone(mem, mem, "/backup", "/killed"); err != nil {
				t.Fatal(err)
			}
			if _, err := other.QuickBackup(t.Context(), "/backup", nil); err == nil {
				t.Errorf("before %s: a running backup is replaced", next)
			}
		}}
		if _, err := open(disk, "/data").QuickBackup(t.Context(), "/backup", nil); err != nil {
			t.Fatalf("before %s: the second attempt has disturbed the first: %v", next, err)
		}
		if exists, _ := store.Exists("/killed", mem); !exists {
			t.Fatalf("before %s: the remains have no chain", next)
		}
		if _, err := other.QuickBackup(t.Context(), "/killed", nil); err != nil {
			t.Errorf("before %s: %v", next, err)
		}
		for _, dir := range []string{"/backup", "/killed"} {
			names, _ := mem.List(dir)
			slices.Sort(names)
			if want := []string{"LOCK", "backup.json", "chain", "genesis.json"}; !slices.Equal(names, want) {
				t.Errorf("before %s: want %q in %s, got %q", next, want, dir, names)
			}
			if _, err := node.Restore(t.Context(), mem, dir, dir+"-restored", nil); err != nil {
				t.Errorf("before %s: %v", next, err)
			}
		}
	}
}

func TestBackupTakesNothingElseForRemains(t *testing.T) {
	for _, names := range [][]string{
		{"LOCK", "chain"}, // as store.Backup writes them
		{"LOCK", "chain.tmp-mine"},
		{"LOCK", "backup.unfinished", "chain", "genesis.json"},
		{"LOCK", "backup.unfinished", "chain", "notes"},
	} {
		mem := vfs.NewMem()
		d, err := node.OpenDirectory(onDisk(mem), node.Create)
		if err != nil {
			t.Fatal(err)
		}
		lock, err := store.LockDir("/mine", mem)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names[1:] {
			err = errors.Join(err, mem.MkdirAll(mem.PathJoin("/mine", name, "kept"), 0o700))
		}
		if err := errors.Join(err, lock.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := d.QuickBackup(t.Context(), "/mine", nil); !errors.Is(err, node.ErrBackupDir) {
			t.Errorf("%q: want a refusal, got %v", names, err)
		}
		for _, name := range names[1:] {
			if _, err := mem.Stat(mem.PathJoin("/mine", name, "kept")); err != nil {
				t.Errorf("%q: %v", names, err)
			}
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
}
