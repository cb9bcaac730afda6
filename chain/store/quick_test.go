package store

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// quickRestore restores the chain of dataDir to a new directory.
func quickRestore(t *testing.T, files vfs.FS, c *toy) error {
	lock, err := LockDir("/restored", files)
	succeed(t, err)
	_, err = QuickRestore(t.Context(), lock, dataDir, c.rules, nil)
	if exists, _ := Exists("/restored", files); exists != (err == nil) {
		t.Errorf("after the error %v, a chain exists: %t", err, exists)
	}
	succeed(t, lock.Close(), files.RemoveAll("/restored"))
	return err
}

// quickCopy returns a disk with a quick backup in dataDir. Its chain is deep enough for steps.
func quickCopy(t *testing.T, c *toy) (files *vfs.MemFS, tip *block) {
	files = vfs.NewCrashableMem()
	lock, err := LockDir("/source", files)
	succeed(t, err)
	s, err := Open(lock, c.rules, Options{})
	succeed(t, err)
	blocks := c.chain(t, c.genesis, 12, 2)
	blocks = append(blocks, c.chain(t, blocks[11], settledDepth, 0)...)
	tip = blocks[len(blocks)-1]
	commit(t, s, change(c.genesis, tip, blocks...))
	state, err := s.QuickBackup(t.Context(), dataDir, nil)
	succeed(t, err, s.Close(), lock.Close())
	if state.Tip.Hash != tip.Hash {
		t.Fatalf("the copy ends at block %d", state.Tip.Height)
	}
	return files, tip
}

func TestQuickCopyWithAFlippedBitIsRefused(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	files, _ := quickCopy(t, c)
	for _, table := range filesOf(t, files, ".sst") {
		size := sizeOf(t, files, table)
		for at := int64(0); at < size; at += max(1, min(size-at, 4000)/3) * int64(1+step(t)/8) { // closer in the index and the footer
			flip(t, files, table, at)
			if err := quickRestore(t, files, c); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), chainDir) || strings.Contains(err.Error(), "/restored") {
				t.Errorf("byte %d of %d: want damage in the backup, got %v", at, size, err)
			}
			flip(t, files, table, at)
		}
	}
	succeed(t, quickRestore(t, files, c))
}

// TestQuickCopyWithAFlippedBitBesideTheTablesIsRefusedOrRight covers the files that have a copy, or no meaning.
func TestQuickCopyWithAFlippedBitBesideTheTablesIsRefusedOrRight(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c := newToy(t, "toy")
	mem, tip := quickCopy(t, c)
	for _, name := range filesOf(t, mem, "") {
		if size := sizeOf(t, mem, name); size > 0 && !strings.HasSuffix(name, ".sst") {
			files := killed(mem)
			flip(t, files, name, c.rng.Int64N(size))
			lock := must(LockDir("/restored", files))
			if _, err := QuickRestore(t.Context(), lock, dataDir, c.rules, nil); errors.Is(err, ErrDamaged) {
				continue
			}
			s := must(Open(lock, c.rules, Options{}))
			if succeed(t, s.FinishVerification(t.Context(), nil)); tipOf(t, s) != tip.Hash {
				t.Errorf("%s: the copy has lost blocks", name)
			}
			succeed(t, s.Close())
		}
	}
}

func TestBackupOfADamagedStoreNamesTheStore(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	files, _ := quickCopy(t, c)
	s := open(t, files, c.rules)
	table := filesOf(t, files, ".sst")[0]
	flip(t, files, table, 5)
	for _, backup := range []func(context.Context, string, func(uint64, uint64)) (chain.State, error){s.QuickBackup, s.Backup} {
		if _, err := backup(t.Context(), "/backup", nil); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), table) || strings.Contains(err.Error(), "/backup") {
			t.Errorf("want damage in %s, got %v", table, err)
		}
	}
}

func TestQuickCopyWithAForgedLastBlockIsRefused(t *testing.T) {
	c := newToy(t, "toy")
	s, tip, side := forked(t, c)
	succeed(t, s.db.Set(hashKey(bodyRow, tip.Hash), must(view{s.db, c.rules}.get(hashKey(bodyRow, side.Hash))), nil))
	if _, err := s.QuickBackup(t.Context(), "/backup", nil); !errors.Is(err, ErrWrongRow) {
		t.Errorf("got %v", err)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TestVerificationOfACopyFindsForgedRows changes, removes or adds a row of each kind, with right checksums.
func TestVerificationOfACopyFindsForgedRows(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	files, _ := quickCopy(t, c)
	s := open(t, files, c.rules)
	forged := map[byte]bool{metaRow: true}
	for _, r := range rows(t, s) {
		if forged[r.key[0]] {
			continue
		}
		forged[r.key[0]] = true
		extra := append(bytes.Clone(r.key), 0)
		for i, forge := range []func() error{
			func() error { return s.db.Set(r.key, append(bytes.Clone(r.value), 1), pebble.NoSync) },
			func() error { return s.db.Delete(r.key, pebble.NoSync) },
			func() error { return s.db.Set(extra, r.value, pebble.NoSync) },
		} {
			if step(t) > 1 && i != len(forged)%3 {
				continue
			}
			succeed(t, forge(), discard(files, chainDir+verificationSuffix))
			if err := s.finishVerification(t.Context(), 20, nil); !errors.Is(err, ErrWrongRow) || s.Unverified().Fault == "" {
				t.Fatalf("%s: got %v", rowName(r.key), err)
			}
			succeed(t, s.db.Set(r.key, r.value, pebble.NoSync), s.db.Delete(extra, pebble.NoSync))
		}
	}
	if mark, err := readUnverified(files, chainDir); err != nil || mark.Fault == "" {
		t.Errorf("the next start would not know the fault: %+v, %v", mark, err)
	}
}

// verifyUpTo interrupts the verification at a height, and returns where it began.
func verifyUpTo(t *testing.T, s *Store, height uint64) (first uint64) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	first = math.MaxUint64
	err := s.finishVerification(ctx, 5, func(done, _ uint64) {
		if first = min(first, done); done >= height {
			cancel()
		}
	})
	if interrupted := height < math.MaxUint64; interrupted != errors.Is(err, context.Canceled) || !interrupted && err != nil || interrupted == (s.Unverified() == nil) {
		t.Fatalf("up to %d: got %v, and the mark %+v", height, err, s.Unverified())
	}
	return first
}

func TestVerificationOfACopyContinuesAfterAPowerFailure(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	files, tip := quickCopy(t, c)
	s := open(t, files, c.rules)
	verifyUpTo(t, s, 6)
	commit(t, s, change(tip, tip, c.chain(t, tip.path()[2], 9, 1)...)) // a side branch that begins below that height
	tip = extend(t, s, c, tip, 2)

	files = files.CrashClone(vfs.CrashCloneCfg{})
	s = open(t, files, c.rules)
	succeed(t, s.Repair(t.Context(), &toyPeer{}, 0, nil))
	if mark, err := readUnverified(files, chainDir); mark == nil || err != nil {
		t.Fatalf("a repair has removed the mark: %v", err)
	}
	if first := verifyUpTo(t, s, math.MaxUint64); first < 6 {
		t.Errorf("it began again at height %d", first)
	}
	mark, err := readUnverified(files, chainDir)
	if names, _ := files.List(dataDir); mark != nil || err != nil || len(names) != 2 {
		t.Errorf("the mark is %+v, %v, and the directory has %v", mark, err, names)
	}
	same(t, s, tip, nil)
}

func TestVerificationOfACopyBeginsAgainAfterADeepReorg(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	files, tip := quickCopy(t, c)
	s := open(t, files, c.rules)
	verifyUpTo(t, s, 6)
	other := c.chain(t, tip.path()[2], 8, 1)
	commit(t, s, change(tip, other[7], other...))
	if first := verifyUpTo(t, s, math.MaxUint64); first != 0 {
		t.Errorf("it continued at height %d", first)
	}
}

func FuzzUnverified(f *testing.F) {
	f.Add((&Unverified{Tip: chain.Cursor{Height: 1, Hash: chain.Hash{1}}, id: "ID", Fault: "a fault"}).encode())
	f.Fuzz(func(t *testing.T, text []byte) {
		mark := decodeUnverified(text)
		if again := decodeUnverified(mark.encode()); again.Tip != mark.Tip || again.id != mark.id || (again.Fault == "") != (mark.Fault == "") {
			t.Errorf("%+v became %+v", mark, again)
		}
	})
}

func TestBackupThatLacksTheNewestBlocksIsRefused(t *testing.T) {
	t.Parallel()
	c, files := newToy(t, "toy"), vfs.NewCrashableMem()
	s := open(t, files, c.rules)
	extend(t, s, c, c.genesis, 3) // only the memory and the log have them
	log := slices.Max(filesOf(t, files, ".log"))
	flip(t, files, log, int64(len(recordsOf(t, files, log)))-100)
	for dir, backup := range map[string]func(context.Context, string, func(uint64, uint64)) (chain.State, error){"/quick": s.QuickBackup, "/full": s.Backup} {
		if got, err := backup(t.Context(), dir, nil); err == nil || !strings.Contains(err.Error(), chainDir) {
			t.Errorf("%s: got a copy up to block %d of 3, and %v", dir, got.Tip.Height, err)
		}
	}
}

func TestQuickRestoreRefusesACopyThatHasFailedItsVerification(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	files, _ := quickCopy(t, c)
	s := open(t, files, c.rules)
	succeed(t, s.db.Set([]byte("z"), nil, pebble.Sync)) // a row of no known kind
	if err := s.FinishVerification(t.Context(), nil); !errors.Is(err, ErrWrongRow) {
		t.Fatalf("got %v", err)
	}
	if err := quickRestore(t, killed(files), c); err == nil || !strings.Contains(err.Error(), s.Unverified().Fault) {
		t.Errorf("got %v", err)
	}
}

// shortLife is a context that ends after it was asked a number of times. A verification asks for each row.
type shortLife struct {
	context.Context
	left int
}

func (c *shortLife) Err() error {
	c.left--
	if c.left < 0 {
		return context.Canceled
	}
	return nil
}

func TestVerificationOfACopyEndsEvenIfNoRunCanReadAllRows(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c := newToy(t, "toy")
	files, tip := quickCopy(t, c)
	s := open(t, files, c.rules)
	life := len(rows(t, s)) * 2 / 3
	for run := 0; s.Unverified() != nil; run++ {
		err := s.finishVerification(&shortLife{t.Context(), life}, 1, nil)
		if err != nil && !errors.Is(err, context.Canceled) || run == 30 {
			t.Fatalf("run %d: %v", run, err)
		}
		tip = extend(t, s, c, tip, 1)
	}
}

func TestQuickBackupOfAStoppedStoreRemovesNoFileOfIt(t *testing.T) {
	t.Parallel()
	c := newToy(t, "toy")
	files, _ := quickCopy(t, c) // closing has left an obsolete log
	before := filesOf(t, files, "")
	lock := must(LockDir(dataDir, files))
	s := must(Open(lock, c.rules, Options{ReadOnly: true}))
	_, err := s.QuickBackup(t.Context(), "/backup", nil)
	succeed(t, err, s.Close(), lock.Close())
	for _, path := range before {
		if _, err := files.Stat(path); err != nil {
			t.Error(err)
		}
	}
}
