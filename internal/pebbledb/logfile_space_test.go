package pebbledb_test

import (
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// preallocationDisk counts the requests to reserve space. It has real files, because Pebble makes none for a file in memory.
type preallocationDisk struct {
	vfs.FS
	count            errorfs.Injector
	requests, reuses atomic.Int64
}

// ReuseForWrite watches the file, which errorfs does not.
func (d *preallocationDisk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	d.reuses.Add(1)
	f, err := d.FS.ReuseForWrite(from, to, c)
	return errorfs.WrapFile(f, d.count), err
}

func TestNoFileReservesSpace(t *testing.T) {
	disk := &preallocationDisk{}
	disk.count = errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFilePreallocate {
			disk.requests.Add(1)
		}
		return nil
	})
	disk.FS = errorfs.Wrap(vfs.Default, disk.count)
	db, err := pebbledb.Open(disk, disk.PathJoin(t.TempDir(), "db"), pebbledb.Options{Create: true})
	succeed(t, err)
	for range 4 { // Pebble reuses a log after the second.
		succeed(t, putRows(db, "row", 2), db.Run(db.Flush))
	}
	succeed(t, db.Close())
	if disk.requests.Load() > 0 || disk.reuses.Load() == 0 {
		t.Errorf("want a reused log and no reserved space, got %d reuses and %d requests", disk.reuses.Load(), disk.requests.Load())
	}
}
