package serve

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// sampleTime is when the records of these tests are made.
const sampleTime = 1_800_000_000

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func hashOf(parts ...any) chain.Hash { return sha256.Sum256(fmt.Append(nil, parts...)) }

// smallJournal is the configuration of a journal that moves a few keys at a time to tables on a disk.
func smallJournal(disk vfs.FS) journalConfig {
	return journalConfig{log: slog.New(slog.DiscardHandler), now: func() time.Time { return time.Unix(sampleTime, 0) }, disk: datadir.Files{FS: disk}, maxRecent: 4}
}

func journalPath(t *testing.T) string {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	check(t, err)
	return filepath.Join(dir, "journal")
}

func mustOpen(t *testing.T, path string, cfg journalConfig) *journal {
	t.Helper()
	j, err := openJournal(t.Context(), path, cfg)
	check(t, err)
	return j
}

func sign(t *testing.T, j *journal, key, lost chain.Hash) {
	t.Helper()
	j.begin(key, hashOf("digest"), lost)
	check(t, j.Signed([]sendhook.Signed{{Request: key, Transaction: someTransaction}}))
}

func recordAs(t *testing.T, j *journal, key, id chain.Hash) {
	t.Helper()
	sign(t, j, key, chain.Hash{})
	check(t, j.finish(claim{key, id})[0])
}

func wantID(t *testing.T, j *journal, key, want chain.Hash) {
	t.Helper()
	if got, err := j.lookUp(key); err != nil || got.ID != want {
		t.Fatalf("key %s: want the record %s, got %+v, %v", key, want, got, err)
	}
}

const historyKeys = 36

// history returns a journal of the first format. Long after their records, the chain has lost those of
// three keys: the first has another one, the second is free again, and the third is open.
func history() []byte {
	raw := []byte(firstHeader)
	signed := func(n int) entry {
		return entry{Request: hashOf("key", n), Digest: hashOf("digest", n), Transaction: client.Transaction{Transaction: someTransaction}}
	}
	finished := func(n int, id chain.Hash) entry {
		return entry{Request: hashOf("key", n), Digest: hashOf("digest", n), ID: id, Time: sampleTime}
	}
	for n := range historyKeys {
		raw = finished(n, hashOf("id", n)).appendTo(signed(n).appendTo(raw))
	}
	for _, e := range []entry{signed(0), signed(1), signed(2), finished(0, hashOf("again")), {Request: hashOf("key", 1)}} {
		raw = e.appendTo(raw)
	}
	return raw
}

// wantHistory opens a journal, which must have all of history.
func wantHistory(t *testing.T, path string, disk vfs.FS) {
	t.Helper()
	j := mustOpen(t, path, smallJournal(disk))
	defer j.close()
	wantID(t, j, hashOf("key", 0), hashOf("again"))
	wantID(t, j, hashOf("key", 1), chain.Hash{})
	wantID(t, j, hashOf("key", 2), chain.Hash{})
	if open := j.unfinished(); len(open) != 1 || open[0].Request != hashOf("key", 2) || open[0].Transaction.ID() != someTransaction.ID() {
		t.Fatalf("want one open key, got %+v", open)
	}
	for n := 3; n < historyKeys; n++ {
		if got, err := j.lookUp(hashOf("key", n)); err != nil || got.ID != hashOf("id", n) || got.Digest != hashOf("digest", n) || got.Time != sampleTime {
			t.Fatalf("key %d: got %+v, %v", n, got, err)
		}
		if err := j.finish(claim{hashOf("key", 2), hashOf("id", n)})[0]; !errors.Is(err, errTaken) {
			t.Fatalf("the record of key %d: got %v", n, err)
		}
	}
}

func TestMigrationKeepsAllKeysAndShutsOutEarlierReleases(t *testing.T) {
	path := journalPath(t)
	check(t, os.WriteFile(path, history(), 0o600))
	wantHistory(t, path, vfs.Default)
	if raw, _ := os.ReadFile(path); bytes.HasPrefix(raw, []byte(firstHeader)) || bytes.Count(raw, []byte("\n")) != 2 {
		t.Errorf("want another header and the open key, got %s", raw)
	}
	wantHistory(t, path, vfs.Default)

	check(t, os.RemoveAll(path+tablesSuffix))
	if _, err := openJournal(t.Context(), path, smallJournal(vfs.Default)); err == nil || !strings.Contains(err.Error(), "journal.tables is missing") {
		t.Errorf("want a refusal without the tables, got %v", err)
	}
}

// Later versions have to read testdata/2.journal and its tables, so never write them again.
func TestJournalOfTheSecondFormatIsRead(t *testing.T) {
	dir := t.TempDir()
	check(t, os.CopyFS(dir, os.DirFS("testdata")))
	wantHistory(t, filepath.Join(dir, "2.journal"), vfs.Default)
}

func TestMigrationSurvivesAPowerCutAtEachStep(t *testing.T) {
	tier.Need(t, tier.Faults)
	type crash struct {
		disk    vfs.FS
		journal []byte
	}
	var crashes []crash
	path := journalPath(t)
	disk := vfs.NewCrashableMem()
	random := rand.New(rand.NewPCG(1, 2))
	cut := func() {
		raw, err := os.ReadFile(path)
		check(t, err)
		for _, kept := range []int{0, 50, 100} {
			crashes = append(crashes, crash{disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: kept, RNG: random}), raw})
		}
	}
	check(t, os.WriteFile(path, history(), 0o600))
	j := mustOpen(t, path, smallJournal(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			cut()
		}
		return nil
	}))))
	cut()
	check(t, j.close())
	for _, c := range crashes {
		check(t, os.WriteFile(path, c.journal, 0o600))
		wantHistory(t, path, c.disk)
		names, err := c.disk.List(path + tablesSuffix)
		if err != nil || strings.Contains(strings.Join(names, " "), "partial") {
			t.Fatalf("want only tables, got %q, %v", names, err)
		}
	}
	t.Logf("%d crashes", len(crashes))
}

// failingDisk fails a write after so many, and none if that number is negative.
func failingDisk(disk vfs.FS, after *int) vfs.FS {
	return errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			*after--
			if *after == -1 {
				return syscall.ENOSPC
			}
		}
		return nil
	}))
}

func TestFailedMigrationLeavesTheJournalAsItWas(t *testing.T) {
	tier.Need(t, tier.Faults)
	path := journalPath(t)
	for step, left := 0, -1; left < 0; step++ {
		disk := vfs.NewMem()
		left = step
		check(t, os.WriteFile(path, history(), 0o600))
		j, err := openJournal(t.Context(), path, smallJournal(failingDisk(disk, &left)))
		if err == nil {
			check(t, j.close())
		} else if raw, _ := os.ReadFile(path); !errors.Is(err, syscall.ENOSPC) || !bytes.Equal(raw, history()) {
			t.Fatalf("step %d: got %v and the journal %s", step, err, raw)
		}
		wantHistory(t, path, disk)
	}
}

func TestSweepWorksAgainAfterAFullDisk(t *testing.T) {
	left := -1
	path := journalPath(t)
	cfg := smallJournal(failingDisk(vfs.NewMem(), &left))
	j := mustOpen(t, path, cfg)
	recordAs(t, j, hashOf("key"), hashOf("id"))
	failures := 0
	for left = 0; j.sweep() != nil; left = failures {
		failures++
		wantID(t, j, hashOf("key"), hashOf("id"))
	}
	check(t, j.close())
	j = mustOpen(t, path, cfg)
	defer j.close()
	wantID(t, j, hashOf("key"), hashOf("id"))
	if failures == 0 || len(j.recent) > 0 {
		t.Errorf("got %d failures, and %d keys in the file", failures, len(j.recent))
	}
}

func TestKeysThatChangeDuringASweepKeepTheirChange(t *testing.T) {
	var meanwhile func()
	disk := vfs.NewMem()
	path := journalPath(t)
	j := mustOpen(t, path, smallJournal(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate {
			meanwhile()
		}
		return nil
	}))))
	again, freed, added := hashOf("again"), hashOf("freed"), hashOf("added")
	recordAs(t, j, again, hashOf("id", 1))
	recordAs(t, j, freed, hashOf("id", 2))
	meanwhile = func() {
		recordAs(t, j, again, hashOf("id", 3))
		sign(t, j, freed, hashOf("id", 2))
		check(t, j.forget(freed))
		recordAs(t, j, added, hashOf("id", 4))
	}
	for range 2 {
		check(t, j.sweep())
		check(t, j.close())
		j = mustOpen(t, path, smallJournal(disk))
		wantID(t, j, again, hashOf("id", 3))
		wantID(t, j, freed, chain.Hash{})
		wantID(t, j, added, hashOf("id", 4))
	}
	recordAs(t, j, hashOf("heir"), hashOf("id", 1)) // its first owner has another record
	check(t, j.close())
}

func TestManyKeysCauseASweepAndExpireFromTheDisk(t *testing.T) {
	path := journalPath(t)
	cfg := smallJournal(vfs.NewMem())
	maintain := func(j *journal) (stop func()) {
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		running.Go(func() { j.maintain(ctx) })
		return func() {
			cancel()
			running.Wait()
			check(t, j.close())
		}
	}
	j := mustOpen(t, path, cfg)
	stop := maintain(j)
	keys := 0
	nodetest.Await(t, "three sweeps", func() bool {
		for range cfg.maxRecent {
			recordAs(t, j, hashOf("key", keys), hashOf("id", keys))
			keys++
		}
		names, _ := cfg.disk.List(path + tablesSuffix)
		return slices.ContainsFunc(names, func(name string) bool { return name[9:] >= "00000003" })
	})
	for n := range keys {
		wantID(t, j, hashOf("key", n), hashOf("id", n))
	}
	stop()

	cfg.now = func() time.Time { return time.Unix(sampleTime+1, 0).Add(keepFor) }
	j = mustOpen(t, path, cfg)
	defer maintain(j)()
	j.observeBlock(uint64(cfg.now().UnixMilli()))
	nodetest.Await(t, "an empty journal", func() bool {
		names, _ := cfg.disk.List(path + tablesSuffix)
		left, _ := j.state()
		info, err := os.Stat(path)
		return len(names) == 0 && left == 0 && err == nil && info.Size() == int64(len(journalHeader))
	})
}

func TestFailedRewriteAfterAFailedWriteLeavesWholeLines(t *testing.T) {
	path, cfg := journalPath(t), smallJournal(vfs.NewMem())
	j := mustOpen(t, path, cfg)
	sign(t, j, hashOf("first"), chain.Hash{})
	line := entry{Request: hashOf("cut"), Digest: hashOf("digest"), ID: hashOf("id"), Time: sampleTime}.appendTo(nil)
	_, err := j.file.Write(line[:len(line)-1])
	check(t, err)
	j.failure = errors.New("the disk is full")
	check(t, os.Mkdir(path+safefile.LockedSuffix, 0o700))
	if j.sweep() == nil {
		t.Fatal("want the rewrite to fail")
	}
	sign(t, j, hashOf("second"), chain.Hash{})
	check(t, j.close())
	j = mustOpen(t, path, cfg)
	defer j.close()
	if open := j.unfinished(); len(open) != 2 {
		t.Errorf("want both signed records, got %+v", open)
	}
}

func TestJournalThatIsMissingBesideItsTablesIsReported(t *testing.T) {
	var log strings.Builder
	path, cfg := journalPath(t), smallJournal(vfs.NewMem())
	cfg.log = slog.New(slog.NewTextHandler(&log, nil))
	for _, isLost := range []bool{false, true} {
		check(t, mustOpen(t, path, cfg).close())
		if strings.Contains(log.String(), "the journal is missing") != isLost {
			t.Errorf("lost: %t, but the log has %q", isLost, &log)
		}
		check(t, os.Remove(path))
	}
}
