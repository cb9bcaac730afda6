package store

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// faults makes a disk fail. It fails the change with number first, and all later ones if
// lasting is set. It counts only changes of paths that begin with only.
type faults struct {
	lasting bool
	only    string

	mu           sync.Mutex
	first, count int64 // guarded by mu
}

func newFaults(first int64, lasting bool, only string) *faults {
	return &faults{first: first, lasting: lasting, only: only}
}

// failAfter makes the n-th change from now on fail.
func (f *faults) failAfter(n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.first = f.count + n
}

// done reports whether the first fault has happened.
func (f *faults) done() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count > f.first
}

func (f *faults) String() string { return "faults" }

// MaybeError implements errorfs.Injector.
func (f *faults) MaybeError(op errorfs.Op) error {
	if op.Kind.ReadOrWrite() != errorfs.OpIsWrite || op.Kind == errorfs.OpFileClose || !strings.HasPrefix(op.Path, f.only) {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.count
	f.count++
	if n == f.first || f.lasting && n > f.first {
		return syscall.ENOSPC
	}
	return nil
}

// script is a list of batches, with the tip after each.
type script struct {
	tips    []*block
	changes []Batch
}

// newScript grows a chain with large and small blocks, side branches and reorgs, so that logs
// rotate and tables are flushed.
func newScript(tb testing.TB, c *toy, steps int) script {
	tb.Helper()
	var s script
	tip := c.genesis
	for i := range steps {
		fork := tip
		for range min(i%4, int(tip.Height)) {
			fork = fork.parent
		}
		c.data = 20_000 * (i % 3)
		side := c.chain(tb, fork, i%4+1, 1)
		next := side[len(side)-1]
		s.changes = append(s.changes, change(tip, next, side...))
		s.tips = append(s.tips, next)
		tip = next
	}
	return s
}

// crash is the disk as a crash leaves it, with the tips that may be found on it.
type crash struct {
	fs           *vfs.MemFS
	atLeast, now chain.Hash
}

// crasher copies the disk, as a crash would leave it, at each change of the file system.
type crasher struct {
	mem *vfs.MemFS

	mu           sync.Mutex
	rng          *rand.Rand // guarded by mu
	crashes      []crash    // guarded by mu
	atLeast, now chain.Hash // guarded by mu
}

func (c *crasher) String() string { return "crasher" }

// MaybeError implements errorfs.Injector.
func (c *crasher) MaybeError(op errorfs.Op) error {
	if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose {
		c.crash()
	}
	return nil
}

func (c *crasher) crash() {
	c.mu.Lock()
	defer c.mu.Unlock()
	percent := []int{0, 30, 70, 100}[c.rng.IntN(4)]
	fs := c.mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: c.rng})
	c.crashes = append(c.crashes, crash{fs, c.atLeast, c.now})
}

func (c *crasher) expect(atLeast, now chain.Hash) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.atLeast, c.now = atLeast, now
}

func newCrasher() *crasher {
	return &crasher{mem: vfs.NewCrashableMem(), rng: rand.New(rand.NewPCG(3, 4))}
}

// step returns the distance between the fault points that a test tries. It is 3 in the tier
// Faults, and 1 if the tier Long is asked for as well.
func step(t *testing.T) int {
	t.Helper()
	if tier.Asked(tier.Faults) {
		return tier.Size(3, 1, 1)
	}
	return 23
}

// TestPowerLossKeepsCommittedBlocks crashes at each batch and at each
// write, synced or not, of opening, committing and closing.
func TestPowerLossKeepsCommittedBlocks(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c := newToy(t, "toy")
	s := newScript(t, c, 10)
	watch := newCrasher()
	tip := c.genesis.Hash
	watch.expect(tip, tip)
	st, lock, err := openOn(errorfs.Wrap(watch.mem, watch), c.rules)
	if err != nil {
		t.Fatal(err)
	}
	for i, change := range s.changes {
		watch.expect(tip, s.tips[i].Hash)
		commit(t, st, change)
		tip = s.tips[i].Hash
		watch.expect(tip, tip)
		watch.crash()
	}
	if err := errors.Join(st.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
	watch.crash()
	t.Logf("%d crashes", len(watch.crashes))
	for i := 0; i < len(watch.crashes); i += step(t) {
		crash := watch.crashes[i]
		if found, _ := recovered(t, crash.fs, c.rules); found != crash.atLeast && found != crash.now {
			t.Fatalf("crash %d: tip %s, want %s or %s", i, found, crash.atLeast, crash.now)
		}
	}
}

// recovered opens the store on a disk after a crash and verifies it. It returns the tip and
// the ids of the pending transactions.
func recovered(t *testing.T, fs vfs.FS, rules *chain.Rules) (chain.Hash, map[chain.Hash]bool) {
	t.Helper()
	s, lock, err := openOn(fs, rules)
	if err != nil {
		t.Fatal(err)
	}
	state, err := s.Tip()
	if err != nil {
		t.Fatal(err)
	}
	pending, err := s.Pending()
	if err != nil {
		t.Fatal(err)
	}
	ids := map[chain.Hash]bool{}
	for _, p := range pending {
		ids[p.ID] = true
	}
	if err := errors.Join(s.Verify(t.Context(), nil), s.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
	return state.Tip.Hash, ids
}

// TestFailedWriteKeepsWhatWasConfirmed fails each write in turn, once and permanently. The
// store then returns only errors, and the next start finds every confirmed block and
// transaction.
func TestFailedWriteKeepsWhatWasConfirmed(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c := newToy(t, "toy")
	s := newScript(t, c, 10)
	for _, lasting := range []bool{false, true} {
		failures := 0
		for first := 0; ; first += step(t) {
			f := newFaults(int64(first), lasting, "")
			mem := vfs.NewCrashableMem()
			confirmed, err := run(t, errorfs.Wrap(mem, f), c, s)
			if !f.done() {
				break // there were fewer writes
			}
			if errors.Is(err, ErrFailed) {
				failures++
			}
			disk := mem.CrashClone(vfs.CrashCloneCfg{}) // without unsynced data
			tip, pending := recovered(t, disk, c.rules)
			if tip != confirmed.tip && tip != confirmed.next {
				t.Fatalf("write %d failed with %v: tip %s, want %s or %s", first, err, tip, confirmed.tip, confirmed.next)
			}
			for _, id := range confirmed.pending {
				if !pending[id] {
					t.Fatalf("write %d failed with %v: transaction %s is lost", first, err, id)
				}
			}
		}
		t.Logf("lasting %v: failed %d times", lasting, failures)
		if failures == 0 {
			t.Error("the store never failed")
		}
	}
}

// confirmed is what a store reported as stored before a write failed.
type confirmed struct {
	tip, next chain.Hash // next was being committed
	pending   []chain.Hash
}

// run runs a script until something fails.
func run(t *testing.T, fs vfs.FS, c *toy, s script) (done confirmed, err error) {
	t.Helper()
	done.tip, done.next = c.genesis.Hash, c.genesis.Hash
	st, lock, err := openOn(fs, c.rules)
	if err != nil {
		return done, err
	}
	for i := 0; i < len(s.changes) && err == nil; i++ {
		p := Pending{ID: chain.Hash{byte(i + 1)}, Raw: []byte("{}"), Seen: time.UnixMilli(1)}
		if err = st.SavePending([]Pending{p}, nil, true); err != nil {
			break
		}
		done.pending = append(done.pending, p.ID)
		done.next = s.tips[i].Hash
		if err = st.Commit(s.changes[i]); err == nil {
			done.tip = done.next
		}
	}
	if err != nil {
		requireFailed(t, st, c)
	}
	return done, errors.Join(err, st.Close(), lock.Close())
}

// requireFailed checks that every method of a failed store returns ErrFailed.
func requireFailed(t *testing.T, s *Store, c *toy) {
	t.Helper()
	h := c.genesis.Hash
	for name, ask := range map[string]func() error{
		"Account":       func() error { _, err := s.Account(c.address(0)); return err },
		"At":            func() error { _, err := s.At(0); return err },
		"Backup":        func() error { _, err := s.Backup(t.Context(), "/backup", nil); return err },
		"Block":         func() error { _, err := s.Block(h); return err },
		"Commit":        func() error { return s.Commit(Batch{}) },
		"DeletePending": func() error { return s.DeletePending([]chain.Hash{h}) },
		"Has":           func() error { _, err := s.Has(h); return err },
		"HashAt":        func() error { _, err := s.HashAt(0); return err },
		"RawBlock":      func() error { _, err := s.RawBlock(h); return err },
		"RawHeaders":    func() error { _, err := s.RawHeaders([]chain.Hash{h}); return err },
		"SavePending":   func() error { return s.SavePending([]Pending{{}}, nil, false) },
		"Tip":           func() error { _, err := s.Tip(); return err },
		"Verify":        func() error { return s.Verify(t.Context(), nil) },
		"Wait":          func() error { return s.Wait(t.Context()) },
	} {
		if err := ask(); !errors.Is(err, ErrFailed) || !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("%s returns %v; want ErrFailed and the reason", name, err)
		}
	}
	if _, ok := s.Metrics(); ok {
		t.Error("a failed store has metrics")
	}
}

// warnings opens the store on a disk, and returns its warnings or ErrDamaged, and the height of its
// tip.
func warnings(t *testing.T, files vfs.FS, rules *chain.Rules) (log string, height uint64) {
	t.Helper()
	lock, err := LockDir(dataDir, files)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	s, err := Open(lock, rules, Options{Logger: slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn}))})
	if errors.Is(err, ErrDamaged) {
		return err.Error(), 0
	}
	if err != nil {
		t.Fatal(err)
	}
	tip, err := s.Tip()
	if err := errors.Join(err, s.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
	return out.String(), tip.Tip.Height
}

// TestDamagedLogIsReported flips one bit of the log after a power failure, at each of many
// places. The store does not open without the last blocks.
func TestDamagedLogIsReported(t *testing.T) {
	t.Parallel()
	c, rng := newToy(t, "toy"), rand.New(rand.NewPCG(5, 6))
	mem := vfs.NewCrashableMem()
	s := open(t, mem, c.rules)
	tip := c.genesis
	for range 9 {
		next := c.chain(t, tip, 1, 1)[0]
		commit(t, s, change(tip, next, next))
		tip = next
	}
	crashed := func() *vfs.MemFS { return mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rng}) }
	if log, height := warnings(t, crashed(), c.rules); log != "" || height != 9 {
		t.Fatalf("without damage: height %d, %s", height, log)
	}
	names, err := mem.List(dataDir + "/" + databaseName)
	if err != nil {
		t.Fatal(err)
	}
	logs := slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
	path := dataDir + "/" + databaseName + "/" + slices.Max(logs)
	size, lost := int64(len(recordsOf(t, mem, path))), 0
	for at := int64(0); at < size; at += 30 * int64(min(step(t), 20)) {
		files := crashed()
		flip(t, files, path, at)
		log, height := warnings(t, files, c.rules)
		if height == 9 {
			continue
		}
		lost++
		if height != 0 || !strings.Contains(log, "had block 9") {
			t.Errorf("byte %d: opened at height %d: %s", at, height, log)
		}
	}
	t.Logf("%d flips lost blocks", lost)
	if lost == 0 {
		t.Error("no flip lost a block")
	}
}

func flip(t *testing.T, files vfs.FS, path string, at int64) {
	t.Helper()
	f, err := files.OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 1)
	_, err = f.ReadAt(b, at)
	b[0] ^= 0x10
	_, writeErr := f.WriteAt(b, at)
	if err := errors.Join(err, writeErr, f.Sync(), f.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestRollbackAndReorgsAreNotReported checks that an intended lower tip causes no warning
// after a power failure.
func TestRollbackAndReorgsAreNotReported(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(7, 8))
	for _, unsynced := range []int{0, 50, 100} {
		c := newToy(t, "toy")
		mem := vfs.NewCrashableMem()
		s := open(t, mem, c.rules)
		old := c.chain(t, c.genesis, 5, 1)
		commit(t, s, change(c.genesis, old[4], old...))
		heavy := c.chain(t, old[0], 2, 9)
		commit(t, s, change(old[4], heavy[1], heavy...))
		for _, want := range []uint64{3, 1} {
			files := mem.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsynced, RNG: rng})
			if log, height := warnings(t, files, c.rules); log != "" || height != want {
				t.Errorf("%d%% of the unsynced data kept: height %d, want %d, %s", unsynced, height, want, log)
			}
			if err := s.Rollback(t.Context(), 1, nil); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestStoreClosesCleanlyOnAFullDisk checks that the next start reads everything from the log.
func TestStoreClosesCleanlyOnAFullDisk(t *testing.T) {
	c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
	f := newFaults(math.MaxInt32, true, "")
	s, lock, err := openOn(errorfs.Wrap(mem, f), c.rules)
	if err != nil {
		t.Fatal(err)
	}
	b := c.on(t, c.genesis, 2)
	commit(t, s, change(c.genesis, b, b))
	f.failAfter(0)
	if err := errors.Join(s.Close(), lock.Close()); err != nil {
		t.Error(err)
	}
	if tip, _ := recovered(t, mem.CrashClone(vfs.CrashCloneCfg{}), c.rules); tip != b.Hash {
		t.Errorf("tip %s, want %s", tip, b.Hash)
	}
}
