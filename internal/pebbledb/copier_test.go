package pebbledb_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// openCopy copies a database whose two tables overlap to dir, and opens the copy.
func openCopy(t *testing.T, disk vfs.FS) (*pebbledb.Copier, *pebbledb.DB) {
	t.Helper()
	tune := func(o *pebble.Options) { o.DisableAutomaticCompactions, o.DisableTableStats = true, true }
	source, err := pebbledb.Open(disk, "/source", pebbledb.Options{Create: true, Tune: tune})
	succeed(t, err)
	for range 2 {
		succeed(t, put(source, 100, "a", "z"), source.Flush())
	}
	copier := pebbledb.NewCopier(disk, nil)
	succeed(t, source.CopyWith(t.Context(), dir, copier), source.Close())
	copied, err := pebbledb.Open(disk, dir, pebbledb.Options{Tune: tune})
	succeed(t, err)
	t.Cleanup(func() { succeed(t, copied.Close()) })
	return copier, copied
}

// checkCopy returns the result of the check of a sound copy.
// It calls meanwhile when the check has listed the tables and turns to the first one.
func checkCopy(t *testing.T, meanwhile func(copied *pebbledb.DB, disk vfs.FS, table string)) error {
	t.Helper()
	var toCheck atomic.Pointer[pebbledb.DB]
	mem := vfs.NewMem()
	disk := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpStat && pebbledb.IsTable(op.Path) {
			if copied := toCheck.Swap(nil); copied != nil {
				meanwhile(copied, mem, op.Path)
			}
		}
		return nil
	}))
	copier, copied := openCopy(t, disk)
	toCheck.Store(copied)
	err := copier.Check(t.Context(), copied)
	if toCheck.Load() != nil {
		t.Error("the check has looked at no table")
	}
	return err
}

func TestCopyPassesItsCheckWhileItIsCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		succeed(t, checkCopy(t, func(copied *pebbledb.DB, disk vfs.FS, table string) {
			succeed(t, copied.Compact(t.Context(), []byte("a"), []byte("zz"), false))
			synctest.Wait() // Pebble deletes tables in the background.
			if _, err := disk.Stat(table); err == nil {
				t.Errorf("the compaction has left %s", table)
			}
		}))
	})
}

func TestCopyFailsItsCheckIfATableIsLostOrCut(t *testing.T) {
	for want, harm := range map[string]func(disk vfs.FS, table string) error{
		"is missing": vfs.FS.Remove,
		"has 0 bytes": func(disk vfs.FS, table string) error {
			f, err := disk.Create(table, vfs.WriteCategoryUnspecified)
			succeed(t, err)
			return f.Close()
		},
	} {
		err := checkCopy(t, func(_ *pebbledb.DB, disk vfs.FS, table string) { succeed(t, harm(disk, table)) })
		if !errors.Is(err, pebbledb.ErrDamaged) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want a table that %s", err, want)
		}
	}
}

func TestCheckReadsATableThatTheCopyHasWrittenItself(t *testing.T) {
	disk := vfs.NewMem()
	copier, copied := openCopy(t, disk)
	succeed(t, put(copied, 100, "m"), copied.Flush(), copier.Check(t.Context(), copied))
	table := newestFile(t, disk, ".sst")
	damage(t, disk, table)
	if err := copier.Check(t.Context(), copied); !errors.Is(err, pebbledb.ErrDamaged) || !strings.Contains(err.Error(), table) {
		t.Errorf("got %v, want damage in %s", err, table)
	}
}
