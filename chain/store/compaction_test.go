package store

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// slowCompactions is a disk on which each table of a compaction takes an hour.
type slowCompactions struct {
	vfs.FS
	tables *atomic.Int32
}

func (s slowCompactions) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if category == "pebble-compaction" {
		time.Sleep(time.Hour)
		s.tables.Add(1)
	}
	return s.FS.Create(path, category)
}

func TestOpenLeavesADueCompactionToTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := slowCompactions{vfs.NewMem(), new(atomic.Int32)}
		db, err := pebbledb.Open(disk, "/db", pebbledb.Options{Create: true, Tune: func(o *pebble.Options) { o.DisableAutomaticCompactions = true }})
		if err != nil {
			t.Fatal(err)
		}
		for range 8 {
			err = errors.Join(err, db.Flush(), db.Set([]byte("key"), []byte("value"), pebble.Sync))
		}
		if err := errors.Join(err, db.Close()); err != nil {
			t.Fatal(err)
		}

		db, err = pebbledb.Open(disk, "/db", pebbledb.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if disk.tables.Load() > 0 {
			t.Error("Open has waited for a compaction")
		}
		if err := db.Close(); err != nil || disk.tables.Load() == 0 {
			t.Errorf("want a compaction that has begun without a further write, and for which Close waits: %v", err)
		}
	})
}
