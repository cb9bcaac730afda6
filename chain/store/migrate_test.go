package store

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestEveryReleasedFormatHasItsMigrations(t *testing.T) {
	if oldestFormat() != 3 {
		t.Errorf("the migrations begin at format %d, and the first release wrote format 3", oldestFormat())
	}
}

func TestPebbleWritesTheFormatOfTheReleases(t *testing.T) {
	if got := open(t, vfs.NewMem(), newToy(t, "toy").rules).db.FormatMajorVersion(); got != 24 {
		t.Errorf("got format %d of Pebble, want 24", got)
	}
}

// stripByte returns a migration that removes the first byte of each body. It fails on a row
// that it gets twice or too early, and Verify finds one that it has missed.
func stripByte(first byte) migration {
	return func(w *writer, cursor []byte) ([]byte, error) {
		for r, err := range w.disk.rows(append([]byte{bodyRow}, cursor...), after(bodyRow), false) {
			if err != nil || r.value[0] != first {
				return nil, errors.Join(err, errors.New("row of another format"))
			}
			if w.batch.Count() == 4 {
				return bytes.Clone(r.key[1:]), nil
			}
			w.set(r.key, r.value[1:])
		}
		return nil, nil
	}
}

// outdated returns a disk whose store is two migrations behind, and its tip. It replaces the
// list of migrations, so the test must not be parallel.
func outdated(t *testing.T, c *toy) (*vfs.MemFS, *block) {
	t.Helper()
	mem := vfs.NewCrashableMem()
	tip, _ := prepare(t, mem, c, func(*pebble.Batch) {})
	s, lock, err := openOn(mem, c.rules)
	if err != nil {
		t.Fatal(err)
	}
	w := writer{batch: s.db.NewBatch()}
	for _, r := range rows(t, s) {
		if r.key[0] == bodyRow {
			w.set(r.key, append([]byte{1, 2}, r.value...))
		}
	}
	setFormat(t, w.batch, CurrentFormat-2)
	if err := errors.Join(s.write(w.batch), s.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
	before := migrations
	migrations = []migration{stripByte(1), stripByte(2)}
	t.Cleanup(func() { migrations = before })
	return mem, tip
}

func requireTip(t *testing.T, fs vfs.FS, c *toy, want *block) {
	t.Helper()
	if got, _ := recovered(t, fs, c.rules); got != want.Hash {
		t.Fatalf("tip %s, want %s", got, want.Hash)
	}
}

func openAndClose(fs vfs.FS, c *toy) error {
	s, lock, err := openOn(fs, c.rules)
	if err != nil {
		return err
	}
	return errors.Join(s.Close(), lock.Close())
}

func TestMigrationSurvivesPowerLossAtEveryWrite(t *testing.T) {
	tier.Need(t, tier.Slow)
	c, watch := newToy(t, "toy"), newCrasher()
	var tip *block
	watch.mem, tip = outdated(t, c)
	if err := openAndClose(errorfs.Wrap(watch.mem, watch), c); err != nil {
		t.Fatal(err)
	}
	unfinished := 0
	for i, crash := range watch.crashes {
		fs := crash.fs
		db, err := openDatabase(fs, dataDir+"/chain", Options{ReadOnly: true})
		if err != nil {
			t.Fatal(err)
		}
		_, cursor, err := view{db, c.rules}.migrationState()
		if err := errors.Join(err, db.close()); err != nil {
			t.Fatal(err)
		}
		if cursor != nil {
			unfinished++
		}
		if cursor != nil || i%min(step(t), 7) == 0 {
			requireTip(t, fs, c, tip)
		}
	}
	t.Logf("%d crashes, %d within a migration", len(watch.crashes), unfinished)
	if unfinished == 0 {
		t.Error("no crash was within a migration")
	}
}

func TestMigrationContinuesAfterEveryFailedWrite(t *testing.T) {
	c := newToy(t, "toy")
	old, tip := outdated(t, c)
	for first := 0; ; first += step(t) {
		mem, f := old.CrashClone(vfs.CrashCloneCfg{}), newFaults(int64(first), true, "")
		err := openAndClose(errorfs.Wrap(mem, f), c)
		requireTip(t, mem.CrashClone(vfs.CrashCloneCfg{}), c, tip)
		if !f.done() {
			if err != nil {
				t.Fatal(err)
			}
			return
		}
	}
}

func TestOlderFormatIsReadAndRestoredWithoutChangingIt(t *testing.T) {
	c, ops := newToy(t, "toy"), &recorder{}
	mem, tip := outdated(t, c)
	fs := errorfs.Wrap(mem, ops)
	lock, errOld := LockDir(dataDir, fs)
	target, errNew := LockDir("/restored", fs)
	if err := errors.Join(errOld, errNew); err != nil {
		t.Fatal(err)
	}
	s, err := Open(lock, c.rules, Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Commit(Batch{}); !errors.Is(err, ErrReadOnly) {
		t.Errorf("got %v, want ErrReadOnly", err)
	}
	if err := errors.Join(s.Verify(t.Context(), nil), s.Close()); err != nil {
		t.Fatal(err)
	}
	if state, err := Restore(t.Context(), target, dataDir, c.rules, nil); err != nil || state.Tip.Hash != tip.Hash {
		t.Errorf("tip %s, %v, want %s", state.Tip.Hash, err, tip.Hash)
	}
	if slices.ContainsFunc(ops.ops, func(op string) bool { return strings.Contains(op, dataDir+"/chain/") }) {
		t.Errorf("the original was changed: %q", ops.ops)
	}
	if names, _ := mem.List(dataDir); len(names) != 2 {
		t.Errorf("got %q, want only the chain and the lock", names)
	}
}
