package store

import (
	"bytes"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// recordsOf returns a write-ahead log that was never reused, without the zeros after its records.
func recordsOf(t *testing.T, files vfs.FS, log string) []byte {
	t.Helper()
	content, err := pebbledb.ReadFile(files, log, math.MaxInt64)
	succeed(t, err)
	return bytes.TrimRight(content, "\x00")
}

// newestLog returns the path of the current write-ahead log, and fails unless it has zeros ahead of its records.
func newestLog(t *testing.T, files vfs.FS) string {
	t.Helper()
	log := slices.Max(filesOf(t, files, ".log"))
	if zeros := sizeOf(t, files, log) - int64(len(recordsOf(t, files, log))); zeros < 4096 {
		t.Fatalf("%s ends in only %d zeros", log, zeros)
	}
	return log
}

// watchedReuse passes the writes to reused logs to an injector, which errorfs does not.
type watchedReuse struct {
	vfs.FS
	watch errorfs.Injector
}

func (w watchedReuse) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := w.FS.ReuseForWrite(from, to, c)
	return errorfs.WrapFile(f, w.watch), err
}

// TestPowerLossAmongSmallCommitsKeepsEachBlock crashes at each write to new and reused logs, and again while the store opens.
func TestPowerLossAmongSmallCommitsKeepsEachBlock(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c, watch := newToy(t, "toy"), newCrasher()
	tip := c.genesis
	watch.expect(tip.Hash, tip.Hash)
	s := open(t, watchedReuse{errorfs.Wrap(watch.mem, watch), watch}, c.rules)
	for i, next := range c.chain(t, tip, 24, 1) {
		watch.expect(tip.Hash, next.Hash)
		commit(t, s, change(tip, next, next))
		tip = next
		watch.expect(tip.Hash, tip.Hash)
		if i%7 == 6 {
			newestLog(t, watch.mem)
			succeed(t, s.db.Flush())
		}
	}
	succeed(t, s.Close())
	for i := 0; i < len(watch.crashes); i += step(t) {
		first, again := watch.crashes[i], newCrasher()
		again.mem = first.fs
		succeed(t, openAndClose(errorfs.Wrap(again.mem, again), c))
		disks := []*vfs.MemFS{first.fs}
		for j := i % 23; j < len(again.crashes); j += 23 {
			disks = append(disks, again.crashes[j].fs)
		}
		for j, disk := range disks {
			if found, _ := recovered(t, disk, c.rules); found != first.atLeast && found != first.now {
				t.Fatalf("crash %d, and then %d: tip %s, want %s or %s", i, j, found, first.atLeast, first.now)
			}
		}
	}
}

// A log whose last records are zeroed looks like one with zeros ahead.
func TestLogWithoutItsEndIsNoticed(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
	var isSlow atomic.Bool
	flushing, resume := make(chan struct{}), make(chan struct{})
	s := open(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") && isSlow.Swap(false) {
			close(flushing)
			<-resume
		}
		return nil
	})), c.rules)
	defer close(resume)
	tip := extend(t, s, c, c.genesis, 6)
	closed := newestLog(t, mem)
	isSlow.Store(true)
	_, err := s.db.AsyncFlush()
	succeed(t, err)
	<-flushing
	tip = extend(t, s, c, tip, 6)
	requireTip(t, killed(mem), c, tip)
	for name, log := range map[string]string{"closed": closed, "last": newestLog(t, mem)} {
		records, noticed := recordsOf(t, mem, log), 0
		for at := 0; at < len(records); at += 101 * step(t) {
			for harm, zeros := range map[string]int64{"cut": 0, "zeroed": sizeOf(t, mem, log) - int64(at)} {
				files := killed(mem)
				succeed(t, datadir.Replace(files, log, slices.Concat(records[:at], make([]byte, zeros))))
				said, height := warnings(t, files, c.rules)
				if strings.Contains(said, ErrDamaged.Error()) {
					noticed++
				} else if height != tip.Height { // A closed log may have lost only its trailer.
					t.Errorf("the %s log, %s at byte %d: opened at height %d: %s", name, harm, at, height, said)
				}
			}
		}
		if noticed == 0 {
			t.Errorf("no harm to the %s log has lost a block", name)
		}
	}
}

func TestFullDiskKeepsTheBlocksBeforeTheZeros(t *testing.T) {
	t.Parallel()
	c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
	var isFull atomic.Bool
	s, lock, err := openOn(errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite && isFull.Load() {
			return syscall.ENOSPC
		}
		return nil
	})), c.rules)
	succeed(t, err)
	tip := extend(t, s, c, c.genesis, 6)
	newestLog(t, mem)
	isFull.Store(true)
	next := c.on(t, tip, 1)
	if s.Commit(change(tip, next, next)) == nil {
		t.Fatal("a full disk has taken a block")
	}
	requireFailed(t, s, c)
	_, _ = s.Close(), lock.Close() // The store has failed.
	requireTip(t, mem.CrashClone(vfs.CrashCloneCfg{}), c, tip)
}

// tearingDisk becomes full in the middle of a write to a log.
type tearingDisk struct {
	vfs.FS
	isFull atomic.Bool
	reuses atomic.Int64
}

type tearingLog struct {
	vfs.File
	disk *tearingDisk
}

func (d *tearingDisk) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := d.FS.Create(path, c)
	if err != nil || !strings.HasSuffix(path, ".log") {
		return f, err
	}
	return tearingLog{f, d}, nil
}

func (d *tearingDisk) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	d.reuses.Add(1)
	f, err := d.FS.ReuseForWrite(from, to, c)
	return tearingLog{f, d}, err
}

func (f tearingLog) Write(b []byte) (int, error) {
	if !f.disk.isFull.Load() {
		return f.File.Write(b)
	}
	n, _ := f.File.Write(b[:len(b)/2]) // A file in memory does not fail.
	return n, syscall.ENOSPC
}

// A log has no reserved space, so any write to it can be the one that finds the disk full.
func TestDiskThatFillsWithinAWriteKeepsTheEarlierBlocks(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct{ flushes, blocks int }{
		"at the end of a new log": {0, 1},
		"within the zeros":        {0, 6},
		"within a reused log":     {3, 1}, // Pebble reuses a log after the second flush.
	} {
		t.Run(name, func(t *testing.T) {
			c, mem := newToy(t, "toy"), vfs.NewCrashableMem()
			disk := &tearingDisk{FS: mem}
			s, lock, err := openOn(disk, c.rules)
			succeed(t, err)
			tip := c.genesis
			for range row.flushes {
				tip = extend(t, s, c, tip, 6)
				succeed(t, s.db.Flush())
			}
			if row.flushes > 0 && disk.reuses.Load() == 0 {
				t.Fatal("no log was reused")
			}
			tip = extend(t, s, c, tip, row.blocks)
			disk.isFull.Store(true)
			next := c.on(t, tip, 1)
			if s.Commit(change(tip, next, next)) == nil {
				t.Fatal("a full disk has taken a block")
			}
			requireFailed(t, s, c)
			_, _ = s.Close(), lock.Close() // The store has failed.
			requireTip(t, killed(mem), c, tip)
		})
	}
}
