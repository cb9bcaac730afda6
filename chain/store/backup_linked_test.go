package store

import (
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// withTables gives a store three tables and a block that is only in its log, and returns that block.
func withTables(t *testing.T, c *toy, s *Store) *block {
	tip := c.genesis
	for i, b := range c.chain(t, c.genesis, 4, 2) {
		commit(t, s, change(tip, b, b))
		tip = b
		if i < 3 {
			succeed(t, s.db.Flush())
		}
	}
	return tip
}

func openIn(t *testing.T, dir string, c *toy) *Store {
	lock := must(LockDir(dir, vfs.Default))
	s := must(Open(lock, c.rules, Options{}))
	t.Cleanup(func() { succeed(t, s.Close(), lock.Close()) })
	return s
}

func tablesIn(dir string) []string {
	return must(filepath.Glob(filepath.Join(dir, databaseName, "*.sst")))
}

func TestLinkedBackupAndMoveShareTheTables(t *testing.T) {
	c, live, snapshot, restored := newToy(t, "toy"), t.TempDir(), t.TempDir(), t.TempDir()
	s := openIn(t, live, c)
	tip, tables := withTables(t, c, s), tablesIn(live)
	content := must(os.ReadFile(tables[0]))
	must(s.LinkedBackup(t.Context(), snapshot, nil))
	lock := must(LockDir(restored, vfs.Default))
	if _, err := MoveRestore(t.Context(), lock, live, c.rules, nil); !errors.As(err, new(*LockedError)) {
		t.Errorf("want a running source refused, got %v", err)
	}
	state, err := MoveRestore(t.Context(), lock, snapshot, c.rules, nil)
	succeed(t, err, lock.Close())
	for _, table := range tables {
		if !os.SameFile(must(os.Stat(table)), must(os.Stat(filepath.Join(restored, databaseName, filepath.Base(table))))) {
			t.Errorf("%s was copied", table)
		}
	}
	if left := must(os.ReadDir(snapshot)); len(left) != 1 || state.Tip.Hash != tip.Hash {
		t.Errorf("want block %d and only the lock file in the snapshot, got %d and %v", tip.Height, state.Tip.Height, left)
	}
	succeed(t, openIn(t, restored, c).Verify(t.Context(), nil), s.Verify(t.Context(), nil))
	if string(must(os.ReadFile(tables[0]))) != string(content) {
		t.Error("a shared table has changed")
	}
}

func TestLinkedBackupRefusesEachSpoiltTable(t *testing.T) {
	for number := range 4 {
		c, live, snapshot := newToy(t, "toy"), t.TempDir(), t.TempDir()
		s := openIn(t, live, c)
		withTables(t, c, s)
		table := tablesIn(live)[number]
		f := must(os.OpenFile(table, os.O_WRONLY, 0))
		must(f.WriteAt([]byte("spoilt"), 20))
		succeed(t, f.Close())
		_, err := s.LinkedBackup(t.Context(), snapshot, nil)
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), table) || s.Damage() == nil || len(must(os.ReadDir(snapshot))) != 1 {
			t.Errorf("want an error that names %s, a store that knows of the damage, and no leftovers; got %v", table, err)
		}
	}
}

// failingLinks fails one link, as another mount fails all.
type failingLinks struct {
	vfs.FS
	good *int // how many succeed before
}

func (f failingLinks) Link(from, to string) error {
	*f.good--
	if *f.good == -1 {
		return &os.LinkError{Op: "link", Old: from, New: to, Err: syscall.EXDEV}
	}
	return f.FS.Link(from, to)
}

func TestTableThatCannotBeLinkedIsNotCopied(t *testing.T) {
	c, mem, good := newToy(t, "toy"), vfs.NewMem(), math.MaxInt
	files := failingLinks{mem, &good}
	s := open(t, files, c.rules)
	withTables(t, c, s)
	must(s.LinkedBackup(t.Context(), "/source", nil))
	lock := must(LockDir("/restored", files))
	defer lock.Close()
	for link := range 4 {
		good = link
		if _, err := s.LinkedBackup(t.Context(), "/snapshot", nil); !errors.Is(err, pebbledb.ErrNoLink) || len(must(mem.List("/snapshot"))) != 1 {
			t.Errorf("link %d of a snapshot: got %v, and %v", link, err, must(mem.List("/snapshot")))
		}
		good = link
		if _, err := MoveRestore(t.Context(), lock, "/source", c.rules, nil); !errors.Is(err, pebbledb.ErrNoLink) || len(must(mem.List("/restored"))) != 1 {
			t.Errorf("link %d of a move: got %v, and %v", link, err, must(mem.List("/restored")))
		}
	}
	must(MoveRestore(t.Context(), lock, "/source", c.rules, nil))
}

func TestMoveRefusesTablesOfAnotherUser(t *testing.T) {
	if runtime.GOOS == "windows" || os.Geteuid() != 0 {
		t.Skip("only root can give a file to another user")
	}
	c, backup := newToy(t, "toy"), t.TempDir()
	s := openIn(t, t.TempDir(), c)
	withTables(t, c, s)
	must(s.QuickBackup(t.Context(), backup, nil))
	succeed(t, os.Chown(tablesIn(backup)[1], 4711, 4711))
	lock := must(LockDir(t.TempDir(), vfs.Default))
	defer lock.Close()
	if _, err := MoveRestore(t.Context(), lock, backup, c.rules, nil); !errors.As(err, new(*nodeerr.OwnerError)) {
		t.Errorf("want an error about the owner, got %v", err)
	}
}

// exclusiveLinks holds a lock during each link, because MemFS hangs if it is cloned meanwhile.
type exclusiveLinks struct {
	vfs.FS
	mu *sync.Mutex
}

func (f exclusiveLinks) Link(from, to string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.FS.Link(from, to)
}

func TestOneWholeChainSurvivesACrashAtEachStepOfAMove(t *testing.T) {
	tier.Need(t, tier.Faults)
	c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
	s := open(t, mem, c.rules)
	tip := withTables(t, c, s)
	must(s.QuickBackup(t.Context(), "/source", nil))
	crashes := make(chan *vfs.MemFS, 10_000)
	linking := exclusiveLinks{mem, new(sync.Mutex)}
	files := errorfs.Wrap(linking, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			linking.mu.Lock()
			defer linking.mu.Unlock()
			crashes <- mem.CrashClone(vfs.CrashCloneCfg{})
		}
		return nil
	}))
	lock := must(LockDir("/restored", files))
	must(MoveRestore(t.Context(), lock, "/source", c.rules, nil))
	succeed(t, lock.Close())
	crashes <- mem.CrashClone(vfs.CrashCloneCfg{})
	close(crashes)
	for disk := range crashes {
		whole := 0
		for _, dir := range []string{"/source", "/restored"} {
			if !must(Exists(dir, disk)) {
				continue
			}
			lock := must(LockDir(dir, disk))
			survivor := must(Open(lock, c.rules, Options{}))
			if tipOf(t, survivor) != tip.Hash {
				t.Fatalf("%s has lost blocks", dir)
			}
			succeed(t, survivor.Verify(t.Context(), nil), survivor.Close(), lock.Close())
			whole++
		}
		if whole == 0 {
			t.Fatal("neither directory has a chain")
		}
	}
}

// With Pebble's sizes divided by 16, a store of 40 MB has the levels of a large one. No backup program stores more
// than the files that are new.
func TestGrowthByOnePercentRenewsLittleOfASnapshot(t *testing.T) {
	tier.Need(t, tier.Long)
	const blocks, records, nights = 1500, 100, 20
	c, live := newToy(t, "toy"), t.TempDir()
	succeed(t, openIn(t, live, c).Close())
	db := &database{fs: vfs.Default, path: filepath.Join(live, databaseName), log: slog.New(slog.DiscardHandler)}
	db.DB = must(pebbledb.Open(db.fs, db.path, pebbledb.Options{Tune: func(o *pebble.Options) {
		db.tune(o, Options{CacheBytes: 8 << 20})
		o.MemTableSize /= 16
		o.LBaseMaxBytes = 64 << 20 / 16
		o.TargetFileSizes[0] = 2 << 20 / 16
	}}))
	s, tip := &Store{rules: c.rules, db: db, keys: publicKeys{}}, c.genesis
	defer s.Close()
	grow := func(count int) {
		for _, b := range c.chain(t, tip, count, records) {
			commit(t, s, Batch{Put: []NewBlock{b.entry()}, Apply: []ConnectedBlock{b.applied()}})
			tip = b
			for db.Metrics().Compact.NumInProgress > 0 { // A real ledger leaves them the time.
				time.Sleep(time.Millisecond)
			}
		}
	}
	grow(blocks)
	var last string
	var shares float64
	for night := range nights + 1 {
		snapshot := t.TempDir()
		must(s.LinkedBackup(t.Context(), snapshot, nil))
		var all, added int64
		for _, entry := range must(os.ReadDir(filepath.Join(snapshot, databaseName))) {
			now := must(os.Stat(filepath.Join(snapshot, databaseName, entry.Name())))
			all += now.Size()
			if before, err := os.Stat(filepath.Join(last, databaseName, entry.Name())); err != nil || !os.SameFile(before, now) {
				added += now.Size()
			}
		}
		if night > 0 {
			shares += float64(added) / float64(all)
		}
		t.Logf("%d of %d KiB are new", added>>10, all>>10)
		last = snapshot
		grow(int(tip.Height) / 100)
	}
	if mean := 100 * shares / nights; mean > 12 {
		t.Errorf("want at most 12 %% of the store to be new on average, got %.1f %%", mean)
	} else {
		t.Logf("%.1f %% are new on average", mean)
	}
}
