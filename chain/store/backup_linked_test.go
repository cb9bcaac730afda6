package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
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

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/nodeerr"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/test/tier"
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

// addFileRecords adds a pair of blocks to a store, of which the first has 20 records of files.
func addFileRecords(t *testing.T, c *toy, s *Store) {
	state, writer := must(s.Tip()), c.address(0)
	var txs []*chain.Transaction
	for nonce := must(s.Account(writer)).Nonce; len(txs) < 20; nonce++ {
		data := fmt.Sprintf(`{"name":"invoice-%07d.pdf","sha256":"%x","size":%d}`, nonce, sha256.Sum256(fmt.Append(nil, nonce)), 20_000+c.rng.IntN(880_000))
		txs = append(txs, c.rules.Sign(chain.Transaction{Nonce: nonce, Data: data}, c.seeds[0]))
	}
	for _, txs := range [][]*chain.Transaction{txs, nil} {
		h := state.NextHeader(c.address(1), "", state.Tip.Timestamp+500)
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Hash = h.ComputeHash()
		b := chain.NewBlock(h, txs)
		_, nodes := state.History().Append(h.Hash[:])
		state = state.Extend(&h)
		commit(t, s, Batch{
			Put:   []NewBlock{{Block: b, Work: state.Work}},
			Apply: []ConnectedBlock{{Block: b, Diff: must(c.rules.Execute(b, s.Account)), Nodes: nodes}},
		})
	}
}

// With Pebble's sizes divided by 16, a store of 40 MB has the levels of a large one. No backup program stores more
// than the files that are new.
func TestGrowthByOnePercentRenewsLittleOfASnapshot(t *testing.T) {
	tier.Need(t, tier.Long)
	const pairs, nights = 7000, 30
	c, mem := newToy(t, "toy"), vfs.NewMem()
	succeed(t, open(t, mem, c.rules).Close())
	db := &database{fs: mem, path: mem.PathJoin(dataDir, databaseName), log: slog.New(slog.DiscardHandler)}
	db.DB = must(pebbledb.Open(mem, db.path, pebbledb.Options{Tune: func(o *pebble.Options) {
		db.tune(o, Options{CacheBytes: 8 << 20})
		o.L0CompactionThreshold = 14 // the middle of those that nodes choose at random
		o.MemTableSize /= 16
		o.LBaseMaxBytes = 64 << 20 / 16
		o.TargetFileSizes[0] = 2 << 20 / 16
	}}))
	s := &Store{rules: c.rules, db: db, keys: publicKeys{}}
	defer s.Close()
	type file struct {
		name string
		size int64
	}
	var shares float64
	stored := map[file]bool{}
	for night, growth := 0, pairs; night <= nights; night++ {
		for range growth {
			addFileRecords(t, c, s)
			for db.Metrics().Compact.NumInProgress > 0 { // A real ledger leaves them the time.
				time.Sleep(time.Millisecond)
			}
		}
		tip := must(s.LinkedBackup(t.Context(), "/snapshot", nil))
		growth = int(tip.Tip.Height) / 2 / 100
		var all, added int64
		for _, name := range must(mem.List("/snapshot/chain")) {
			f := file{name, must(mem.Stat("/snapshot/chain/" + name)).Size()}
			all += f.size
			if !stored[f] || !pebbledb.IsTable(name) {
				added += f.size
			}
			stored[f] = true
		}
		succeed(t, mem.RemoveAll("/snapshot"))
		if night > 0 {
			shares += float64(added) / float64(all)
		}
		t.Logf("%d of %d KiB are new", added>>10, all>>10)
	}
	mean := 100 * shares / nights
	t.Logf("%.1f %% are new on average", mean)
	if mean > 12 {
		t.Error("want at most 12 %")
	}
}
