package pebbledb_test

import (
	"bytes"
	"fmt"
	"math"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

const pagesOfZeros = 32 // that a log gets at a time

// zerosDisk counts the pages of zeros that are written to logs.
type zerosDisk struct {
	vfs.FS
	mem   *vfs.MemFS
	count errorfs.Injector
	pages atomic.Int64
	room  atomic.Int64 // The disk is too full for more pages than this.
}

func newZerosDisk() *zerosDisk {
	d := &zerosDisk{mem: vfs.NewCrashableMem()}
	d.room.Store(math.MaxInt64)
	d.count = errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind != errorfs.OpFileWriteAt {
			return nil
		}
		if d.pages.Load() >= d.room.Load() {
			return syscall.ENOSPC
		}
		d.pages.Add(1)
		return nil
	})
	d.FS = errorfs.Wrap(d.mem, d.count)
	return d
}

// ReuseForWrite watches the file, which errorfs does not.
func (d *zerosDisk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.ReuseForWrite(from, to, c)
	return errorfs.WrapFile(f, d.count), err
}

func (d *zerosDisk) create(t *testing.T) *pebbledb.DB {
	t.Helper()
	db, err := pebbledb.Open(d, dir, pebbledb.Options{Create: true})
	succeed(t, err)
	t.Cleanup(func() { succeed(t, db.Close()) })
	root, err := d.OpenDir("/")
	succeed(t, err)
	succeed(t, root.Sync(), root.Close())
	return db
}

func (d *zerosDisk) logSize(t *testing.T) int64 {
	t.Helper()
	info, err := d.Stat(newestFile(t, d, ".log"))
	succeed(t, err)
	return info.Size()
}

func TestOnlyARowOfSmallSyncsGetsZerosAhead(t *testing.T) {
	const small, large = 300, 20_000
	for name, row := range map[string]struct {
		sizes []int
		want  int64 // times that zeros are written
	}{
		"three small syncs":              {[]int{small, small, small}, 0},
		"four small syncs":               {[]int{small, small, small, small}, 1},
		"small syncs into the zeros":     {[]int{small, small, small, small, small, small}, 1},
		"large syncs":                    {[]int{large, large, large, large, large}, 0},
		"a large sync within the row":    {[]int{small, small, large, small, small, small}, 0},
		"a row after a large sync":       {[]int{large, small, small, small, small}, 1},
		"a large sync beyond the zeros":  {[]int{small, small, small, small, 10 * large, small}, 1},
		"a new row beyond the old zeros": {[]int{small, small, small, small, 10 * large, small, small, small, small}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			disk := newZerosDisk()
			db := disk.create(t)
			for i, size := range row.sizes {
				succeed(t, put(db, size, fmt.Sprint("row", i)))
			}
			if got := disk.pages.Load(); got != row.want*pagesOfZeros {
				t.Errorf("want %d pages of zeros, got %d", row.want*pagesOfZeros, got)
			}
			wantRows(t, disk.mem.CrashClone(vfs.CrashCloneCfg{}), dir, "row", len(row.sizes))
		})
	}
}

func TestFewSmallSyncsLengthenALog(t *testing.T) {
	disk := newZerosDisk()
	db := disk.create(t)
	var size, lengthened int64
	for i := range 1000 {
		succeed(t, put(db, 200, fmt.Sprint("row", i)))
		if now := disk.logSize(t); now != size {
			size = now
			lengthened++
		}
	}
	if lengthened != 5 { // the first four, and one when the zeros are used up
		t.Errorf("%d syncs have lengthened the log to %d bytes", lengthened, size)
	}
	if got := db.Metrics().WAL.PhysicalSize; got != uint64(size) {
		t.Errorf("the metrics have %d bytes of logs instead of %d", got, size)
	}
}

func TestReusedLogGetsZerosOnlyBeyondItsEnd(t *testing.T) {
	disk := newZerosDisk()
	db := disk.create(t)
	for range 3 { // Pebble reuses a log after the second.
		succeed(t, put(db, 50_000, "flushed"), db.Run(db.Flush))
	}
	reused, before := disk.logSize(t), db.Metrics().WAL.PhysicalSize
	succeed(t, putRows(db, "within", 100))
	if reused == 0 || disk.pages.Load() > 0 {
		t.Fatalf("a log of %d bytes has got %d pages of zeros", reused, disk.pages.Load())
	}
	succeed(t, putRows(db, "beyond", 100))
	if got := disk.pages.Load(); got != pagesOfZeros {
		t.Errorf("the log has got %d pages of zeros", got)
	}
	if got, want := db.Metrics().WAL.PhysicalSize-before, disk.logSize(t)-reused; got != uint64(want) {
		t.Errorf("the log has grown by %d bytes, and in the metrics by %d", want, got)
	}
	wantRows(t, disk.mem.CrashClone(vfs.CrashCloneCfg{}), dir, "beyond", 100)
}

func TestDiskThatRefusesZerosLosesNoRow(t *testing.T) {
	for _, room := range []int64{0, 1, pagesOfZeros - 1} {
		disk := newZerosDisk()
		disk.room.Store(room)
		db := disk.create(t)
		succeed(t, putRows(db, "full", 500))
		if got := db.Metrics().WAL.PhysicalSize; got > uint64(disk.logSize(t)) {
			t.Errorf("room for %d pages: the metrics count zeros that were refused, and have %d bytes", room, got)
		}
		disk.room.Store(math.MaxInt64)
		succeed(t, putRows(db, "free", 10))
		log, err := pebbledb.ReadFile(disk, newestFile(t, disk, ".log"), math.MaxInt64)
		if err != nil || !bytes.HasSuffix(log, make([]byte, 100_000)) {
			t.Errorf("room for %d pages: the log has no zeros once there is space again: %v", room, err)
		}
		wantRows(t, disk.mem.CrashClone(vfs.CrashCloneCfg{}), dir, "full", 500)
		wantRows(t, disk.mem.CrashClone(vfs.CrashCloneCfg{}), dir, "free", 10)
	}
}
