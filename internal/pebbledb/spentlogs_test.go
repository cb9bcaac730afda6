package pebbledb_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

func logsOf(t *testing.T, disk vfs.FS) []string {
	t.Helper()
	names, err := disk.List(dir)
	succeed(t, err)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
}

// withReusedLog returns a database that has ten rows with the prefix "flushed" in tables, and writes to a reused log.
func withReusedLog(t *testing.T, disk vfs.FS) *pebbledb.DB {
	t.Helper()
	db, err := pebbledb.Open(disk, dir, pebbledb.Options{Create: true})
	succeed(t, err)
	for range 3 {
		succeed(t, putRows(db, "flushed", 10), db.Run(db.Flush))
	}
	return db
}

func TestClosedDatabaseKeepsOnlyALogWithUnflushedWrites(t *testing.T) {
	for unflushed := range 2 {
		t.Run(fmt.Sprint(unflushed, " rows"), func(t *testing.T) {
			disk := vfs.NewMem()
			db := withReusedLog(t, disk)
			succeed(t, putRows(db, "logged", unflushed), db.Close())
			if logs := logsOf(t, disk); len(logs) != unflushed {
				t.Errorf("want %d logs, got %v", unflushed, logs)
			}
			wantRows(t, disk, dir, "logged", unflushed)
			wantRows(t, disk, dir, "flushed", 10)
		})
	}
}

func TestLogWithTheSmallestUnsyncedWriteIsKept(t *testing.T) {
	disk := vfs.NewMem()
	db := withReusedLog(t, disk)
	batch := db.NewBatch()
	succeed(t, batch.Delete(nil, nil), db.Commit(batch, false), db.Close())
	if logs := logsOf(t, disk); len(logs) != 1 {
		t.Errorf("want one log, got %v", logs)
	}
}

func TestPowerCutWhileLogsAreRemovedLosesNothing(t *testing.T) {
	mem := vfs.NewCrashableMem()
	rng := rand.New(rand.NewPCG(1, 2))
	var crashes []*vfs.MemFS
	crash := func() {
		for _, percent := range []int{0, 50, 100} {
			crashes = append(crashes, mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng}))
		}
	}
	db := withReusedLog(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpRemove && strings.HasSuffix(op.Path, ".log") {
			crash()
		}
		return nil
	})))
	succeed(t, db.Close())
	if len(crashes) == 0 {
		t.Fatal("no log was removed")
	}
	crash()
	for _, disk := range crashes {
		wantRows(t, disk, dir, "flushed", 10)
	}
}

func TestReadOnlyDatabaseRemovesNoLog(t *testing.T) {
	mem := vfs.NewCrashableMem()
	db := withReusedLog(t, mem)
	disk := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 2))})
	succeed(t, db.Close())
	before := logsOf(t, disk)
	db, err := pebbledb.Open(disk, dir, pebbledb.Options{ReadOnly: true})
	succeed(t, err)
	succeed(t, db.Close())
	if after := logsOf(t, disk); len(before) < 2 || len(after) != len(before) {
		t.Errorf("want the logs %v to stay, got %v", before, after)
	}
}
