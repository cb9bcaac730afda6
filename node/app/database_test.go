package app

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOpenRejectsWhatCannotWork(t *testing.T) {
	t.Parallel()
	w, dir, foreign := newWorld(t), filepath.Join(t.TempDir(), "new", "state"), t.TempDir()
	try := func(w *world, name, dir string) error {
		a, err := Open(t.Context(), w.client, Config{Name: name, Apply: count, Dir: dir})
		if err == nil {
			err = a.Close()
		}
		return err
	}
	a, err := Open(t.Context(), w.client, Config{Name: "test", Apply: count, Dir: dir})
	check(t, err)
	wantError(t, try(w, "test", dir), dir, "in use")
	check(t, a.Close())
	wantError(t, try(w, "other", dir), `belongs to application "test"`)
	wantError(t, try(newWorld(t, func(p *chain.Params) { p.ChainID = "other" }), "test", dir), "belongs to the chain")
	wantError(t, try(newWorld(t, func(p *chain.Params) { p.Validators = nil }), "test", ""), "has no validators", "genesis new")
	for _, name := range []string{"", "Test", "a:b", "a\n", strings.Repeat("a", 65)} {
		wantError(t, try(w, name, ""), "want 1 to 64")
	}
	_, err = Open(t.Context(), w.client, Config{Name: "test"})
	wantError(t, err, "Config.Apply")
	check(t, try(w, "test", dir))

	check(t, os.WriteFile(filepath.Join(foreign, "notes"), nil, 0o600))
	wantError(t, try(w, "test", foreign), "other files", "notes")
	if entries, _ := os.ReadDir(foreign); len(entries) != 1 {
		t.Errorf("it wrote to a foreign directory: %v", entries)
	}
	for content, want := range map[string]string{`{"format":2}`: "format 2", `{`: identityFile} {
		check(t, os.WriteFile(filepath.Join(dir, identityFile), []byte(content), 0o600))
		wantError(t, try(w, "test", dir), want)
	}
}

// TestEachTransactionCountsOnceAfterAPowerCut copies the disk before each of its writes.
func TestEachTransactionCountsOnceAfterAPowerCut(t *testing.T) {
	t.Parallel()
	type cut struct {
		disk     vfs.FS
		reported uint64
	}
	w, disk, cuts := newWorld(t), vfs.NewCrashableMem(), make(chan cut, 1000)
	var reported atomic.Uint64
	var armed atomic.Bool
	cutPower := func() {
		for _, percent := range []int{0, 100} {
			height := reported.Load()
			cuts <- cut{disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rand.New(rand.NewPCG(1, 2))}), height}
		}
	}
	a := w.start(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if armed.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			cutPower()
		}
		return nil
	})), count)
	armed.Store(true)
	for height := uint64(1); height <= 2; height++ {
		w.final("a", "a b")
		a.at(height)
		reported.Store(height)
	}
	armed.Store(false)
	cutPower()
	if len(cuts) < 10 {
		t.Fatalf("only %d cuts", len(cuts))
	}
	for range len(cuts) {
		c := <-cuts
		again := w.start(c.disk, count, func(a *App) {
			if a.db.at.Height < c.reported {
				t.Errorf("a read saw block %d, but the disk has block %d", c.reported, a.db.at.Height)
			}
		})
		again.want(2, "a=4 b=2")
		check(t, again.Close())
	}
}

// failing returns a disk on which some operations on files with a suffix fail while broken is set.
func failing(disk vfs.FS, broken *atomic.Bool, kind errorfs.OpReadWrite, suffix string) vfs.FS {
	return errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Kind.ReadOrWrite() == kind && strings.HasSuffix(op.Path, suffix) {
			return errors.New("bad disk")
		}
		return nil
	}))
}

func TestFailedReadIsNoRefusal(t *testing.T) {
	t.Parallel()
	for name, read := range map[string]func(View){"get": func(v View) { v.Get("a") }, "range": func(v View) { list(v, "", "") }} {
		w, disk := newWorld(t), vfs.NewMem()
		var broken atomic.Bool
		w.final("a")
		a := w.start(failing(disk, &broken, errorfs.OpIsRead, ".sst"), func(s State, tx Transaction) (_ string, err error) {
			defer func() {
				if cause := recover(); cause != nil {
					err = fmt.Errorf("%v", cause)
				}
			}()
			read(s.View)
			return count(s, tx)
		})
		a.at(1)
		check(t, a.db.Flush())
		broken.Store(true)
		ids := w.final("a")
		wantError(t, a.ended(), ids[0].String(), "bad disk")
		wantError(t, a.Read(func(v View) error { read(v); return nil }), "bad disk")
		broken.Store(false)
		check(t, a.Close())
		if o := w.start(disk, count).outcome(ids[0]); o.Result != "2" {
			t.Errorf("%s: got %+v", name, o)
		}
	}
}

func TestFailedWriteStopsOnlyTheApplication(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{".log", ".sst", ""} {
		w, disk := newWorld(t), vfs.NewCrashableMem()
		var broken atomic.Bool
		w.final("a")
		a := w.start(failing(disk, &broken, errorfs.OpIsWrite, suffix), count)
		a.at(1)
		broken.Store(true)
		if suffix != ".log" {
			go func() { _ = a.db.Flush() }()
			<-a.db.Failed()
		}
		ids := w.final("a")
		wantError(t, a.ended(), "bad disk")
		if o, err := a.Outcome(t.Context(), ids[0]); !errors.Is(err, client.ErrUndecided) {
			t.Errorf("got %+v, %v", o, err)
		}
		if err := a.Close(); err == nil {
			t.Error("Close hides the failure")
		}
		w.start(disk.CrashClone(vfs.CrashCloneCfg{}), count).want(2, "a=2")
	}
}

// TestStateOpensAfterAPowerCutDuringOpen keeps a part of what was not synced. Each start of Pebble
// writes a manifest, and a marker that names it.
func TestStateOpensAfterAPowerCutDuringOpen(t *testing.T) {
	t.Parallel()
	disk, id, log := vfs.NewCrashableMem(), identity{format, chain.Hash{1}, "test"}, slog.New(slog.DiscardHandler)
	d, err := openDatabase(disk, "/app", id, log)
	check(t, err)
	at := position{Height: 7}
	check(t, errors.Join(d.commit(d.NewBatch(), at, true), d.close()))
	cuts := make(chan vfs.FS, 1000)
	var afterMarker atomic.Bool
	d, err = openDatabase(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		changes := op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpRemove
		if afterMarker.Swap(changes && strings.Contains(op.Path, "marker.manifest")) {
			for seed := range uint64(12) {
				cuts <- disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rand.New(rand.NewPCG(seed, 1))})
			}
		}
		return nil
	})), "/app", id, log)
	check(t, err)
	check(t, d.close())
	if len(cuts) == 0 {
		t.Fatal("no cuts")
	}
	for range len(cuts) {
		d, err := openDatabase(<-cuts, "/app", id, log)
		check(t, err)
		if check(t, d.close()); d.at != at {
			t.Errorf("got %+v, want %+v", d.at, at)
		}
	}
}

// A virus scanner on Windows keeps files open for a moment. The same error is EBUSY elsewhere.
func TestApplicationWaitsForFilesThatAreInUse(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("EBUSY does not mean there that a file is in use")
	}
	var tried sync.Map
	var reused atomic.Bool
	w := newWorld(t)
	a := w.start(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpReuseForWrite:
			reused.Store(true)
			return syscall.EBUSY
		case errorfs.OpCreate, errorfs.OpOpen, errorfs.OpRename:
			if _, again := tried.LoadOrStore(op, true); !again && strings.Contains(op.Path, databaseDir) {
				return syscall.EBUSY
			}
		}
		return nil
	})), count)
	for height := uint64(1); height <= 4; height++ { // each with a new log and a new table
		w.final("a")
		a.want(height, fmt.Sprint("a=", height))
		check(t, a.db.Run(a.db.Flush))
	}
	if !reused.Load() {
		t.Error("no log was reused")
	}
}

func TestStateWaitsForATableAsLongAsItIsInUse(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("EBUSY does not mean there that a file is in use")
	}
	synctest.Test(t, func(t *testing.T) {
		free := time.Now().Add(time.Minute)
		d, err := openDatabase(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpOpen && strings.HasSuffix(op.Path, ".sst") && time.Now().Before(free) {
				return syscall.EBUSY
			}
			return nil
		})), "/app", identity{format, chain.Hash{1}, "test"}, slog.New(slog.DiscardHandler))
		check(t, err)
		defer func() { check(t, d.close()) }()
		check(t, errors.Join(d.commit(d.NewBatch(), position{Done: 7}, true), d.Flush()))
		d.at = position{}
		if check(t, d.loadPosition(chain.Hash{})); d.at.Done != 7 || time.Now().Before(free) {
			t.Errorf("want the position from the table after a minute, got %+v", d.at)
		}
	})
}

func TestApplicationThatWasNotOpenedReturnsErrors(t *testing.T) {
	var a App
	for name, err := range map[string]error{"Run": a.Run(t.Context()), "Read": a.Read(func(View) error { return nil }), "Close": a.Close()} {
		if err == nil {
			t.Errorf("%s: want an error", name)
		}
	}
}
