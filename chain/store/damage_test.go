package store

import (
	"context"
	"errors"
	"os"
	"path/filepath"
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

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const chainDir = dataDir + "/" + databaseName

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// filesOf returns the paths of the database's files whose names have a part, the oldest first.
func filesOf(t *testing.T, files vfs.FS, part string) (paths []string) {
	t.Helper()
	names, err := files.List(chainDir)
	succeed(t, err)
	for _, name := range slices.Sorted(slices.Values(names)) {
		if strings.Contains(name, part) {
			paths = append(paths, chainDir+"/"+name)
		}
	}
	return paths
}

func sizeOf(t *testing.T, files vfs.FS, path string) int64 {
	t.Helper()
	info, err := files.Stat(path)
	succeed(t, err)
	return info.Size()
}

// killed returns the disk that a killed process leaves.
func killed(mem *vfs.MemFS) *vfs.MemFS {
	files := vfs.NewCrashableMem()
	for { // Pebble may remove a file meanwhile
		if _, err := vfs.Clone(mem, files, dataDir, dataDir); err == nil {
			return files
		}
	}
}

// extend commits blocks one by one.
func extend(t *testing.T, s *Store, c *toy, tip *block, n int) *block {
	t.Helper()
	for _, next := range c.chain(t, tip, n, 1) {
		commit(t, s, change(tip, next, next))
		tip = next
	}
	return tip
}

// refuses fails unless Open returns ErrDamaged and leaves all files.
func refuses(t *testing.T, files vfs.FS, c *toy) {
	t.Helper()
	before := filesOf(t, files, "")
	if _, _, err := openOn(files, c.rules); !errors.Is(err, ErrDamaged) || strings.Contains(err.Error(), "\n") {
		t.Fatalf("want one line about damage, got %v", err)
	}
	if after := filesOf(t, files, ""); !slices.Equal(before, after) {
		t.Fatalf("the files %v became %v", before, after)
	}
}

func TestDamagedManifestLeavesNoHole(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
	s, tip := open(t, mem, c.rules), c.genesis
	for range 3 {
		tip = extend(t, s, c, tip, 2)
		succeed(t, s.db.Flush())
	}
	tip = extend(t, s, c, tip, 2)
	manifest := slices.Max(slices.DeleteFunc(filesOf(t, mem, "MANIFEST-"), func(path string) bool { return strings.Contains(path, "marker") }))
	refused := 0
	for at := sizeOf(t, mem, manifest) - 1; at >= 0; at -= 2 * int64(step(t)) {
		files := killed(mem)
		flip(t, files, manifest, at)
		requireTip(t, files, c, tip)

		files = killed(mem) // as an earlier release leaves it
		flip(t, files, manifest, at)
		succeed(t, files.Remove(strings.Replace(manifest, "MANIFEST", "MIRROR", 1)))
		if openAndClose(killed(files), c) == nil { // the log of the last flush is still there
			requireTip(t, files, c, tip)
		} else {
			refuses(t, files, c)
			refused++
		}
	}
	if refused == 0 {
		t.Error("no flip has lost a table")
	}
}

func TestLostLogBeforeAnotherIsNoticed(t *testing.T) {
	t.Parallel()
	c, mem, resume := newToy(t, "toy"), vfs.NewCrashableMem(), make(chan struct{})
	var slow atomic.Bool
	flushing := make(chan struct{})
	s := open(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") && slow.Swap(false) {
			close(flushing)
			<-resume
		}
		return nil
	})), c.rules)
	defer close(resume)
	succeed(t, s.db.Flush(), s.db.Set([]byte("zz"), nil, pebble.Sync), s.db.Delete([]byte("zz"), pebble.Sync), s.db.Flush())
	tip := extend(t, s, c, c.genesis, 2)
	first := slices.Max(filesOf(t, mem, ".log"))
	slow.Store(true)
	_, err := s.db.AsyncFlush()
	succeed(t, err)
	<-flushing
	tip = extend(t, s, c, tip, 2)
	for _, compact := range []bool{false, true} {
		if compact { // the manifest then has the number of the last write
			succeed(t, s.db.Compact(t.Context(), []byte("zz"), []byte("zzz"), false))
		}
		requireTip(t, killed(mem), c, tip)
		files := killed(mem)
		succeed(t, files.Remove(first))
		refuses(t, files, c)
	}
}

func TestAdviceForLostBlocksWorks(t *testing.T) {
	t.Parallel()
	c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
	s := open(t, mem, c.rules)
	kept := extend(t, s, c, c.genesis, 2)
	succeed(t, s.db.Flush())
	tip := extend(t, s, c, kept, 2)
	for at := range int64(len(encodeLastTip(tip.Cursor()))) / int64(step(t)) {
		files := killed(mem)
		flip(t, files, chainDir+"/TIP", at*int64(step(t)))
		requireTip(t, files, c, tip)
	}
	files := killed(mem)
	succeed(t, files.Remove(slices.Max(filesOf(t, files, ".log"))))
	refuses(t, killed(files), c)
	succeed(t, files.Remove(chainDir+"/TIP"))
	requireTip(t, files, c, kept)
}

// stored returns a disk whose store has blocks of 20 kB, side branches and a reorg, all in one table.
func stored(t *testing.T, c *toy) (mem *vfs.MemFS, table string, tip *block) {
	t.Helper()
	mem = vfs.NewCrashableMem()
	s, lock, err := openOn(mem, c.rules)
	succeed(t, err)
	c.data = 20_000
	tip = extend(t, s, c, c.genesis, 4)
	c.data = 0
	long := c.chain(t, tip.parent, 300, 0)
	commit(t, s, change(tip, long[299], long...))
	succeed(t, s.db.Compact(t.Context(), []byte{0}, []byte{255}, false), s.Close(), lock.Close())
	return mem, slices.Max(filesOf(t, mem, ".sst")), long[299]
}

func TestDamagedBlockIsReadOnceAndRemembered(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	mem, table, tip := stored(t, c)
	flip(t, mem, table, 25_000)
	var reads atomic.Int64
	s, lock, err := openOn(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileReadAt {
			reads.Add(1)
		}
		return nil
	})), c.rules)
	succeed(t, err, s.Damage())
	i := slices.IndexFunc(tip.path(), func(b *block) bool { _, err := s.RawBlock(b.Hash); return err != nil })
	before := reads.Load()
	if _, err := s.RawBlock(tip.path()[i].Hash); !errors.Is(err, ErrDamaged) || reads.Load() != before || s.Damage() == nil {
		t.Fatalf("got %v after %d more reads, and the damage %v", err, reads.Load()-before, s.Damage())
	}
	extend(t, s, c, tip, 1)
	succeed(t, s.Close(), lock.Close())
	if err := open(t, mem, c.rules).Damage(); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), table) {
		t.Errorf("after a restart: got %v", err)
	}
}

func TestCompactionThatMeetsDamageIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newToy(t, "toy")
		mem, table, tip := stored(t, c)
		flip(t, mem, table, 25_000)
		s := open(t, mem, c.rules)
		for range 25 {
			tip = extend(t, s, c, tip, 1)
			succeed(t, s.db.Flush())
			time.Sleep(10 * time.Minute)
		}
		if failed := s.db.Metrics().Compact.FailedCount; failed != 1 || s.Damage() == nil {
			t.Errorf("%d compactions have failed, and the damage is %v", failed, s.Damage())
		}
	})
}

func TestExamineFindsEachFlipInATable(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c := newToy(t, "toy")
	mem, table, _ := stored(t, c)
	examine := func(files vfs.FS) error {
		lock, err := LockDir(dataDir, files)
		succeed(t, err)
		return Examine(t.Context(), lock)
	}
	succeed(t, examine(killed(mem)))
	for size, back := sizeOf(t, mem, table), int64(1); back < size; back += 1 + back*int64(step(t))/30 {
		files := killed(mem)
		if flip(t, files, table, size-back); !errors.Is(examine(files), ErrDamaged) {
			t.Errorf("byte %d of %d is not checked", size-back, size)
		}
	}
}

func TestTableThatIsCutWhileOpenIsDamage(t *testing.T) {
	t.Parallel()
	c, dir := newToy(t, "toy"), t.TempDir()
	mem, table, tip := stored(t, c)
	_, err := vfs.Clone(mem, vfs.Default, dataDir, dir)
	succeed(t, err)
	lock, err := LockDir(dir, vfs.Default)
	succeed(t, err)
	s, err := Open(lock, c.rules, Options{})
	succeed(t, err, os.Truncate(filepath.Join(dir, databaseName, filepath.Base(table)), 100))
	if _, err := s.RawBlock(tip.path()[2].Hash); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
	succeed(t, s.Repair(t.Context(), &toyPeer{tip: tip}, 0, nil))
	same(t, s, tip, nil)
	succeed(t, s.Close(), lock.Close())
}

func TestVerifyReadsTheDiskAndNotOnlyTheCache(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	mem, table, _ := stored(t, c)
	lock, err := LockDir(dataDir, mem)
	succeed(t, err)
	s, err := Open(lock, c.rules, Options{})
	succeed(t, err)
	succeed(t, s.Verify(t.Context(), nil), mem.Remove(table))
	if err := s.Verify(t.Context(), nil); !errors.Is(err, ErrDamaged) {
		t.Errorf("got %v", err)
	}
	succeed(t, s.Close(), lock.Close())
}

// toyPeer has the chain of a tip, or nothing.
type toyPeer struct {
	tip  *block
	sent int
}

var errNoPeer = errors.New("no peer")

func (p *toyPeer) Blocks(_ context.Context, hashes []chain.Hash) (blocks []*chain.Block, _ error) {
	if p.tip == nil {
		return nil, errNoPeer
	}
	for _, b := range p.tip.path() {
		if slices.Contains(hashes, b.Hash) {
			blocks, p.sent = append(blocks, b.Block), p.sent+1
		}
	}
	return blocks, nil
}

func (p *toyPeer) Hashes(_ context.Context, after chain.Hash, to chain.Cursor) (hashes []chain.Hash, _ error) {
	if p.tip == nil {
		return nil, errNoPeer
	}
	for _, b := range p.tip.path()[:to.Height+1] {
		if b.PrevHash == after || len(hashes) > 0 {
			hashes = append(hashes, b.Hash)
		}
	}
	return hashes, nil
}

func (*toyPeer) Handovers(context.Context, chain.ProofStart) ([]chain.Handover, error) {
	return nil, errNoPeer
}

// TestRepairMendsEachBlockOfATable commits a reorg and a waiting transaction during each repair.
func TestRepairMendsEachBlockOfATable(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c := newToy(t, "toy")
	mem, table, old := stored(t, c)
	alone, helped := 0, 0
	for at := int64(0); at < sizeOf(t, mem, table)-2000; at += 5000 + 900*int64(step(t)) {
		files := killed(mem)
		s, lock, err := openOn(files, c.rules)
		succeed(t, err)
		flip(t, files, table, at)
		peer, tip, waiting := &toyPeer{}, old, Pending{ID: chain.Hash{1}, Raw: []byte("{}"), Seen: time.UnixMilli(1)}
		meanwhile := func(uint64, uint64) {
			if fork := c.chain(t, old.parent, 2, 0); tip == old && s.Commit(change(old, fork[1], fork...)) == nil {
				tip = fork[1]
			}
			succeed(t, s.SavePending([]Pending{waiting}, nil, false))
		}
		if err = s.Repair(t.Context(), peer, 0, meanwhile); errors.Is(err, errNoPeer) {
			peer.tip, helped = old, helped+1
			err = s.Repair(t.Context(), peer, 0, meanwhile)
		} else {
			alone++
		}
		_, waitingErr := s.PendingTransaction(waiting.ID)
		succeed(t, err, waitingErr, s.Damage())
		if same(t, s, tip, nil); peer.tip == nil { // the blocks have kept their times and sources
			sameBlock(t, s, tip.path()[2], true)
		}
		succeed(t, s.Close(), lock.Close())
		if names, _ := files.List(dataDir); len(names) != 2 || peer.sent > 150 {
			t.Errorf("byte %d: the peer has sent %d blocks, and the directory has %v", at, peer.sent, names)
		}
	}
	if alone == 0 || helped == 0 {
		t.Errorf("%d repairs needed a peer, and %d did not", helped, alone)
	}
}

func TestRepairSurvivesPowerLossAtEveryWrite(t *testing.T) {
	t.Parallel()
	c, watch := newToy(t, "toy"), newCrasher()
	s := open(t, errorfs.Wrap(watch.mem, watch), c.rules)
	tip := extend(t, s, c, c.genesis, 3)
	watch.mu.Lock()
	watch.crashes = nil
	watch.mu.Unlock()
	succeed(t, s.Repair(t.Context(), &toyPeer{}, 0, nil), s.Close())
	for i := 0; i < len(watch.crashes); i += min(step(t), 7) {
		files := watch.crashes[i].fs
		requireTip(t, files, c, tip)
		if names, _ := files.List(dataDir); slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, "repair") }) {
			t.Fatalf("crash %d leaves %v", i, names)
		}
	}
}

func TestRecoveryAndConflictOutliveDamage(t *testing.T) {
	t.Parallel()
	c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
	s, recovery := open(t, mem, c.rules), chain.Recovery{Block: chain.Hash{7}, Height: 9, Seq: 1, Validators: chain.Validators{c.address(0): 1}}
	// damaged opens the store after the loss of its log, or of its marker.
	damaged := func(part string) (*Store, error) {
		files, rules := killed(mem), *c.rules
		succeed(t, files.Remove(slices.Max(filesOf(t, files, part))))
		lock, err := LockDir(dataDir, files)
		succeed(t, err)
		if _, err := Inspect(lock, &rules); errors.Is(err, ErrDamaged) {
			if err := lock.SetAside(&rules); err != nil {
				return nil, err
			}
		}
		s, err := Open(lock, &rules, Options{})
		t.Cleanup(func() { succeed(t, s.Close()) })
		return s, err
	}
	succeed(t, s.Finality().SaveConflict([2]chain.Handover{{Recovery: &recovery}, {Recovery: &recovery}}))
	again, err := damaged(".log")
	succeed(t, err)
	if _, err := again.Finality().Conflict(); err != nil {
		t.Errorf("the conflict is lost with the log: %v", err)
	}
	if _, err := damaged("marker.manifest"); err == nil {
		t.Error("a chain with a conflict was set aside")
	}
	succeed(t, s.db.Flush(), s.Finality().SaveRecovery(recovery))
	for _, part := range []string{".log", "marker.manifest"} {
		again, err := damaged(part)
		succeed(t, err)
		if _, err := again.Finality().Conflict(); !errors.Is(err, ErrNotFound) || again.rules.Recoveries[recovery.Block].Seq != 1 {
			t.Errorf("without %s: got the conflict %v and the recoveries %v", part, err, again.rules.Recoveries)
		}
	}
}

func FuzzDecodeKeptRows(f *testing.F) {
	f.Add(encodeKeptRows([]row{{conflictKey, []byte("[]")}}))
	f.Fuzz(func(t *testing.T, text []byte) {
		if rows := decodeKeptRows(text); rows != nil && string(encodeKeptRows(rows)) != string(text) {
			t.Errorf("got %q", rows)
		}
	})
}

func TestRepairEndsWhileSnapshotsOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newToy(t, "toy")
		s := open(t, vfs.NewMem(), c.rules)
		tip := extend(t, s, c, c.genesis, 2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var readers sync.WaitGroup
		for i := range 2 {
			readers.Go(func() {
				for time.Sleep(time.Duration(i) * 3300 * time.Microsecond); ctx.Err() == nil; {
					if err := s.WithSnapshot(func(at Snapshot) error {
						time.Sleep(7 * time.Millisecond)
						_, err := at.Block(tip.Hash)
						return err
					}); err != nil {
						t.Error(err)
					}
				}
			})
		}
		time.Sleep(time.Second)
		err := s.Repair(ctx, &toyPeer{}, 0, nil)
		cancel()
		readers.Wait()
		succeed(t, err)
	})
}

// TestConflictOfAnEarlierReleaseIsNotSetAside has no copy of the conflict beside the database.
func TestConflictOfAnEarlierReleaseIsNotSetAside(t *testing.T) {
	t.Parallel()
	c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
	s, rules := open(t, mem, c.rules), *c.rules
	rules.Params.Validators = chain.Validators{c.address(0): 1}
	succeed(t, s.Finality().SaveConflict([2]chain.Handover{}))
	for part, want := range map[string]string{"INDEXED": "conflicting decisions", "marker.manifest": "cannot tell"} {
		files := killed(mem)
		lock, err := LockDir(dataDir, files)
		succeed(t, err, files.Remove(chainDir+"/"+keptName), files.Remove(filesOf(t, files, part)[0]))
		if err := lock.SetAside(&rules); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("without %s: got %v", part, err)
		}
	}
}

// damagedRows returns a disk on which a table with only these rows is damaged.
func damagedRows(t *testing.T, c *toy, keys ...[]byte) *vfs.MemFS {
	mem := vfs.NewCrashableMem()
	s, lock, err := openOn(mem, c.rules)
	succeed(t, err)
	for _, key := range keys {
		succeed(t, s.db.Set(key, []byte("[]"), nil))
	}
	succeed(t, s.Close(), lock.Close())
	flip(t, mem, slices.Max(filesOf(t, mem, ".sst")), 5)
	return mem
}

func TestOnlyRowsThatEachStartNeedsKeepAStoreClosed(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	refuses(t, damagedRows(t, c, copiedKey), c)
	s := open(t, damagedRows(t, c, hashKey(pendingRow, chain.Hash{1})), c.rules)
	if _, err := s.Pending(); !errors.Is(err, ErrDamaged) {
		t.Fatalf("got %v", err)
	}
	succeed(t, s.Repair(t.Context(), &toyPeer{}, 0, nil), s.Verify(t.Context(), nil))
}

func TestRepairLeavesALinkedChainAlone(t *testing.T) {
	t.Parallel()
	c, dir, elsewhere := newToy(t, "toy"), t.TempDir(), filepath.Join(t.TempDir(), "chain")
	lock, err := LockDir(dir, vfs.Default)
	succeed(t, err, create(lock, c.rules, Options{}), os.Rename(lock.database(), elsewhere))
	if err := os.Symlink(elsewhere, lock.database()); err != nil {
		t.Skip(err)
	}
	s, err := Open(lock, c.rules, Options{})
	succeed(t, err)
	repairErr := s.Repair(t.Context(), &toyPeer{}, 0, nil)
	succeed(t, s.Close())
	for _, err := range []error{repairErr, lock.SetAside(c.rules)} {
		if err == nil || !strings.Contains(err.Error(), "is a link") {
			t.Errorf("got %v", err)
		}
	}
	succeed(t, lock.Close())
}
