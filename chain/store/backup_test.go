package store

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

func TestBackupOpensAsItIs(t *testing.T) {
	c := newToy(t, "toy")
	mem := vfs.NewMem()
	s := open(t, mem, c.rules)
	known := c.chain(t, c.genesis, 12, 2)
	tip := known[11]
	commit(t, s, change(c.genesis, tip, known...))
	if state, err := s.Backup(t.Context(), "/backup", nil); err != nil || state.Tip.Hash != tip.Hash {
		t.Fatalf("tip %s, %v; want %s", state.Tip.Hash, err, tip.Hash)
	}
	if _, err := s.Backup(t.Context(), "/backup", nil); err == nil {
		t.Error("a second backup overwrote the first")
	}
	more := c.chain(t, tip, 1, 1)
	commit(t, s, change(tip, more[0], more...))
	lock, err := LockDir("/backup", mem)
	if err != nil {
		t.Fatal(err)
	}
	copied, err := Open(lock, c.rules, Options{})
	if err != nil {
		t.Fatal(err)
	}
	same(t, copied, tip, known)
	same(t, s, more[0], append(known, more...))
	if err := errors.Join(copied.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestBackupOfAStoreThatHasWrittenNoManifest covers the ways to open a store without a flush.
func TestBackupOfAStoreThatHasWrittenNoManifest(t *testing.T) {
	for _, readOnly := range []bool{false, true} {
		c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
		lock, err := LockDir("/data", mem)
		if err != nil {
			t.Fatal(err)
		}
		s, err := Open(lock, c.rules, Options{})
		if err != nil {
			t.Fatal(err)
		}
		known := c.chain(t, c.genesis, 3, 2)
		commit(t, s, change(c.genesis, known[2], known...))
		crashed := mem.CrashClone(vfs.CrashCloneCfg{}) // only its log has the blocks
		succeed(t, s.Close(), lock.Close())
		names := must(mem.List(lock.database()))
		if slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".log") }) {
			t.Fatalf("want no log in a closed store, got %v", names)
		}
		if readOnly {
			mem = crashed
		}
		if lock, err = LockDir("/data", mem); err != nil {
			t.Fatal(err)
		}
		if s, err = Open(lock, c.rules, Options{ReadOnly: readOnly}); err != nil {
			t.Fatal(err)
		}
		if state, err := s.Backup(t.Context(), "/backup", nil); err != nil || state.Tip.Hash != known[2].Hash {
			t.Errorf("read-only %v: tip %s, %v; want %s", readOnly, state.Tip.Hash, err, known[2].Hash)
		}
		if err := errors.Join(s.Close(), lock.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// TestBackupsToOneDirectoryDoNotMix covers two nodes that write a backup to the same
// directory.
func TestBackupsToOneDirectoryDoNotMix(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem, newToy(t, "toy").rules)
	lock, err := LockDir("/backup", mem)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Backup(t.Context(), "/backup", nil); !errors.As(err, new(*LockedError)) {
		t.Errorf("want a LockedError, got %v", err)
	}
	if err := lock.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Backup(t.Context(), "/backup", nil); err != nil {
		t.Errorf("after the other one was killed: %v", err)
	}
}

// TestFullBackupDiskDoesNotHarmTheStore checks that the store stays usable when a backup
// cannot be written.
func TestFullBackupDiskDoesNotHarmTheStore(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	for first := 0; ; first += step(t) {
		mem := vfs.NewMem()
		f := newFaults(math.MaxInt32, true, "/backup")
		s := open(t, errorfs.Wrap(mem, f), c.rules)
		blocks := c.chain(t, c.genesis, 2, 1)
		commit(t, s, change(c.genesis, blocks[0], blocks[0]))
		f.failAfter(int64(first))
		_, err := s.Backup(t.Context(), "/backup", nil)
		if err != nil && !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("write %d: %v", first, err)
		}
		commit(t, s, change(blocks[0], blocks[1], blocks[1]))
		if err == nil {
			break
		}
	}
}

func TestCancelledBackupCopiesNoTable(t *testing.T) {
	ops := &recorder{}
	s := open(t, errorfs.Wrap(vfs.NewMem(), ops), newToy(t, "toy").rules)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := s.Backup(ctx, "/backup", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
	ops.mu.Lock()
	defer ops.mu.Unlock()
	for _, op := range ops.ops {
		if strings.Contains(op, "/backup/") && strings.HasSuffix(op, ".sst") {
			t.Errorf("written: %s", op)
		}
	}
}
