package datadir

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// watchedRenames calls a function after each renaming.
type watchedRenames struct {
	vfs.FS
	after func()
}

func (w watchedRenames) Rename(from, to string) error {
	defer w.after()
	return w.FS.Rename(from, to)
}

func TestPowerCutDuringFillLeavesAWholeDatabaseOrNone(t *testing.T) {
	const database = "/data/" + DatabaseName
	names := []string{"000001.sst", "MANIFEST-000002", markerPrefix + "000001.MANIFEST-000002"}
	mem := vfs.NewCrashableMem()
	succeed(t, MakeDir(mem, database))
	cuts := 0
	cutPower := func() {
		cuts++
		for seed := range uint64(50) {
			left := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(seed, 0))})
			for _, name := range names {
				if !HasEmptyDatabase(left, "/data") && !hasNamed(left, database, name) {
					t.Fatalf("renaming %d leaves a database without %s", cuts, name)
				}
			}
		}
	}
	succeed(t, Fill(watchedRenames{mem, cutPower}, "/data", func(temporary string) error { return writeNamed(mem, temporary, names...) }))
	for _, name := range names {
		if !hasNamed(mem.CrashClone(vfs.CrashCloneCfg{}), database, name) {
			t.Errorf("a power cut after the end loses %s", name)
		}
	}
	if cuts != len(names) {
		t.Errorf("want %d renamings, got %d", len(names), cuts)
	}
}

func TestPebbleSeesNoDatabaseWithoutItsMarker(t *testing.T) {
	mem := vfs.NewMem()
	db, err := pebble.Open("/db", &pebble.Options{FS: mem})
	succeed(t, err)
	succeed(t, db.Close())
	succeed(t, forEach(mem, "/db", isMarker, func(name string) error { return mem.Remove("/db/" + name) }))
	if _, err := pebble.Open("/db", &pebble.Options{FS: mem, ErrorIfNotExists: true}); !errors.Is(err, pebble.ErrDBDoesNotExist) {
		t.Errorf("want %v, got %v", pebble.ErrDBDoesNotExist, err)
	}
}
