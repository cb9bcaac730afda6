package store

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	dto "github.com/prometheus/client_model/go"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// These tests check what Pebble does without promising it. docs/dependencies.md lists the code that relies on it.

// Package pebbledb chooses the checks of a file by its name, so a file of a new kind would have none.
func TestPebbleWritesOnlyKnownKindsOfFiles(t *testing.T) {
	mem := vfs.NewMem()
	db, err := pebbledb.Open(mem, chainDir, pebbledb.Options{Create: true})
	succeed(t, err)
	largeValue := make([]byte, 1<<20) // Pebble can keep such values in files of their own.
	succeed(t, db.Set([]byte("key"), largeValue, pebble.Sync), db.Flush())
	succeed(t, db.Set([]byte("only in the log"), nil, pebble.Sync), db.Close())
	names, err := mem.List(chainDir)
	succeed(t, err)
	number := regexp.MustCompile(`\d+`)
	kinds := map[string]bool{}
	for _, name := range names {
		kinds[number.ReplaceAllString(name, "N")] = true
	}
	want := []string{
		"LOCK", "LOGS", "MANIFEST-N", "MIRROR-N", "N.log", "N.sst", "OPTIONS-N",
		"marker.format-version.N.N", "marker.manifest.N.MANIFEST-N",
	}
	if got := slices.Sorted(maps.Keys(kinds)); !slices.Equal(got, want) {
		t.Errorf("want %q, got %q", want, got)
	}
}

func TestWriteFailsInsteadOfWaitingForACompactionThatDamageHasStopped(t *testing.T) {
	mem := vfs.NewMem()
	compactionFailed := make(chan struct{})
	noteFailure := sync.OnceFunc(func() { close(compactionFailed) })
	var db *pebbledb.DB
	db, err := pebbledb.Open(mem, chainDir, pebbledb.Options{Create: true, Tune: func(o *pebble.Options) {
		o.CacheSize = pebbledb.NoCache
		o.DisableTableStats = true
		o.L0CompactionThreshold = 4
		o.L0StopWritesThreshold = 8
		o.EventListener = new(pebble.TeeEventListener(*o.EventListener, pebble.EventListener{
			BackgroundError: func(error) { noteFailure() },
			// This runs after the listener of pebbledb, and ends a write that would otherwise wait for ever.
			WriteStallBegin: func(info pebble.WriteStallBeginInfo) { _ = db.Fail(errors.New("a stall for " + info.Reason)) },
		}))
	}})
	succeed(t, err)
	addTable := func() error {
		return db.Run(func() error { return errors.Join(db.Set([]byte("key"), nil, pebble.NoSync), db.Flush()) })
	}
	succeed(t, addTable())
	flip(t, mem, filesOf(t, mem, ".sst")[0], 0)
	succeed(t, addTable(), addTable(), addTable())
	<-compactionFailed
	for i := 0; i < 10 && err == nil; i++ {
		err = addTable()
	}
	if !errors.Is(err, pebbledb.ErrDamaged) {
		t.Errorf("want an error that names the damage, got %v", err)
	}
}

// Pebble reports a stall only when it begins, which may be before the compaction that should end it meets damage.
func TestWaitingWriteFailsWhenItsCompactionMeetsDamage(t *testing.T) {
	mem := vfs.NewMem()
	var holdsReads atomic.Bool
	stalled := make(chan struct{})
	disk := errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpOpen && strings.HasSuffix(op.Path, ".sst") && holdsReads.Load() {
			<-stalled
		}
		return nil
	}))
	var db *pebbledb.DB
	db, err := pebbledb.Open(disk, chainDir, pebbledb.Options{Create: true, Tune: func(o *pebble.Options) {
		o.CacheSize = pebbledb.NoCache
		o.DisableTableStats = true
		o.L0CompactionThreshold = 4
		o.L0StopWritesThreshold = 8
		o.EventListener = new(pebble.TeeEventListener(*o.EventListener, pebble.EventListener{
			WriteStallBegin: func(pebble.WriteStallBeginInfo) { close(stalled) },
			// This runs after the listener of pebbledb, and ends a write that would otherwise wait for ever.
			BackgroundError: func(error) { _ = db.Fail(errors.New("the write still waits")) },
		}))
	}})
	succeed(t, err)
	addTable := func() error {
		return db.Run(func() error { return errors.Join(db.Set([]byte("key"), nil, pebble.NoSync), db.Flush()) })
	}
	succeed(t, addTable())
	flip(t, mem, filesOf(t, mem, ".sst")[0], 0)
	holdsReads.Store(true)
	for i := 0; i < 20 && err == nil; i++ {
		err = addTable()
	}
	if !errors.Is(err, pebbledb.ErrDamaged) {
		t.Errorf("want an error that names the damage, got %v", err)
	}
}

func TestPebbleMeasuresSyncsInNanoseconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var isSlow atomic.Bool
		disk := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			isSync := op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
			if isSync && strings.HasSuffix(op.Path, ".log") && isSlow.Swap(false) {
				time.Sleep(time.Second) // virtual
			}
			return nil
		}))
		s := open(t, disk, newToy(t, "toy").rules)
		isSlow.Store(true)
		succeed(t, s.db.Set([]byte("zz"), nil, pebble.Sync))
		synctest.Wait()
		var syncs dto.Metric
		succeed(t, s.db.Metrics().LogWriter.FsyncLatency.Write(&syncs))
		if got := syncs.GetHistogram().GetSampleSum(); got != 1e9 {
			t.Errorf("a sync of one second counts as %v", got)
		}
	})
}
