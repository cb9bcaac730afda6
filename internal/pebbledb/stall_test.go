package pebbledb_test

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

const (
	stallDepth    = 4
	memTableBytes = 256 << 10
)

// heldJob is a flush or a compaction that waits for the test.
type heldJob struct {
	allowed, ended chan struct{}
	noteEnd        func()
}

func newHeldJob() *heldJob {
	ended := make(chan struct{})
	return &heldJob{allowed: make(chan struct{}), ended: ended, noteEnd: sync.OnceFunc(func() { close(ended) })}
}

func (j *heldJob) finish() {
	close(j.allowed)
	<-j.ended
}

// busyDatabase holds up its compactions, and its flushes once holdsFlush is set.
type busyDatabase struct {
	*pebbledb.DB
	compaction, flush *heldJob
	holdsFlush        atomic.Bool
	stalled           chan struct{}
}

func openBusyDatabase(t *testing.T, mem vfs.FS) *busyDatabase {
	t.Helper()
	db := &busyDatabase{compaction: newHeldJob(), flush: newHeldJob(), stalled: make(chan struct{})}
	disk := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch {
		case !strings.HasSuffix(op.Path, ".sst"):
		case op.Kind == errorfs.OpOpen:
			<-db.compaction.allowed
		case op.Kind == errorfs.OpCreate && db.holdsFlush.Load():
			<-db.flush.allowed
		}
		return nil
	}))
	noteStall := sync.OnceFunc(func() { close(db.stalled) })
	events := pebble.EventListener{ // They come after those of pebbledb.
		BackgroundError: func(error) { db.compaction.noteEnd() },
		CompactionEnd: func(info pebble.CompactionInfo) {
			if info.Err == nil {
				db.compaction.noteEnd()
			}
		},
		FlushEnd: func(info pebble.FlushInfo) {
			if info.Err == nil && db.holdsFlush.Load() {
				db.flush.noteEnd()
			}
		},
		WriteStallBegin: func(pebble.WriteStallBeginInfo) {
			if db.holdsFlush.Load() {
				noteStall()
			}
		},
	}
	var err error
	db.DB, err = pebbledb.Open(disk, dir, pebbledb.Options{Create: true, Tune: func(o *pebble.Options) {
		o.CacheSize = pebbledb.NoCache
		o.DisableTableStats = true
		o.MemTableSize = memTableBytes
		o.L0CompactionThreshold = 4 // Pebble then compacts as soon as two tables overlap.
		o.L0StopWritesThreshold = stallDepth
		o.EventListener = new(pebble.TeeEventListener(*o.EventListener, events))
	}})
	succeed(t, err)
	return db
}

func damage(t *testing.T, disk vfs.FS, table string) {
	t.Helper()
	f, err := disk.OpenReadWrite(table, vfs.WriteCategoryUnspecified)
	succeed(t, err)
	_, err = f.WriteAt([]byte("damage"), 0)
	succeed(t, err, f.Close())
}

// In each case a write first waits for a flush, which adds a table with the keys from a to z.
func TestWriteFailsOnlyIfItWaitsForACompactionThatDamageHasStopped(t *testing.T) {
	for name, row := range map[string]struct {
		tables       string // the first and last key of each table in level 0
		isSound      bool
		flushIsFirst bool // the flush ends before the compaction reads the first table
		want         error
	}{
		"the flush fills level 0 after the damage is found":  {tables: "az az az", want: pebbledb.ErrDamaged},
		"the flush fills level 0 before the damage is found": {tables: "az az az", flushIsFirst: true, want: pebbledb.ErrDamaged},
		"the tables share only one key":                      {tables: "am mz mm", want: pebbledb.ErrDamaged},
		"level 0 has space left":                             {tables: "az az"},
		"each table overlaps only its neighbours":            {tables: "ac ce eg gi ik"},
		"the compaction meets no damage":                     {tables: "az az az", isSound: true, flushIsFirst: true},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			db := openBusyDatabase(t, mem)
			for i, keys := range strings.Fields(row.tables) {
				succeed(t, put(db.DB, 1, keys[:1], keys[1:]), db.Run(db.Flush))
				if i == 0 && !row.isSound {
					damage(t, mem, newestFile(t, mem, ".sst"))
				}
			}
			db.holdsFlush.Store(true)
			succeed(t, put(db.DB, memTableBytes, "a", "z")) // This exceeds the limit of all memtables, so the next large write waits.
			result := make(chan error, 1)
			go func() { result <- put(db.DB, memTableBytes/2, "zz") }()
			<-db.stalled

			first, second := db.compaction, db.flush
			if row.flushIsFirst {
				first, second = second, first
			}
			first.finish()
			succeed(t, db.Failure())
			second.finish()
			if !errors.Is(db.Failure(), row.want) || (db.Damage() == nil) != row.isSound {
				t.Fatalf("got the failure %v and the damage %v", db.Failure(), db.Damage())
			}
			if err := errors.Join(<-result, db.Close()); !errors.Is(err, row.want) {
				t.Errorf("the write has the error %v", err)
			}
		})
	}
}

func TestFullLevel0FailsNothingWhileNoWriteWaits(t *testing.T) {
	mem := vfs.NewMem()
	db := openBusyDatabase(t, mem)
	for i := range stallDepth {
		succeed(t, put(db.DB, 1, "a", "z"), db.Run(db.Flush))
		if i == 0 {
			damage(t, mem, newestFile(t, mem, ".sst"))
		}
	}
	db.compaction.finish()
	if db.Damage() == nil {
		t.Error("the compaction has met no damage")
	}
	succeed(t, put(db.DB, 1, "a"), db.Close())
}
