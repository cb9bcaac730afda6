package node_test

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// full injects "no space left" errors into all writes while it is true.
type full struct{ atomic.Bool }

func (*full) String() string { return "full" }

// MaybeError implements errorfs.Injector.
func (f *full) MaybeError(op errorfs.Op) error {
	if f.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose && op.Kind != errorfs.OpLock {
		return syscall.ENOSPC
	}
	return nil
}

// onDisk returns the configuration of a node that mines alone and keeps its files in fs.
func onDisk(fs vfs.FS) node.Config {
	cfg := minerConfig()
	cfg.MineAlone, cfg.FS, cfg.DataDir = true, fs, "/data"
	return cfg
}

// awaitGrowth waits until n has two more blocks.
func awaitGrowth(t *testing.T, n *nodetest.Node) {
	t.Helper()
	nodetest.AwaitHeight(t, n.State().Height+2, n)
}

// requirePaused checks that n neither writes nor mines, reports why, and still serves its
// chain.
func requirePaused(t *testing.T, n simulated, why string) {
	t.Helper()
	time.Sleep(2 * time.Second)
	if s, paused := n.Miner().State(), n.Disk().Paused; !strings.Contains(paused, why) || s.Mining || s.Reason != paused {
		t.Fatalf("want a pause because %s, got %q and the miner's state %+v", why, paused, s)
	}
	tip := n.State()
	if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromGossip}, n.Rules().Genesis()); !errors.Is(err, chain.ErrWritesPaused) {
		t.Errorf("want ErrWritesPaused, got %v", err)
	}
	if slices.ContainsFunc(n.Checks(), func(c node.Check) bool { return c.OK == (c.Name == "disk") }) || !node.Healthy(n.Alive()) {
		t.Errorf("want only the disk to fail its check, got %+v, %+v", n.Checks(), n.Alive())
	}
	if _, err := n.Ledger().RawBlock(tip.Tip); err != nil || n.State() != tip {
		t.Errorf("want the tip served and unchanged, got %v, %v", n.State(), err)
	}
}

func TestWritesPauseWhileDiskIsFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		setFree := func(bytes uint64) { disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: bytes, TotalBytes: 1 << 40}) }
		setFree(400 << 20)
		n := simulate(t, onDisk(disk))
		n.requireMining(t)
		setFree(node.DefaultMinFree - 1)
		requirePaused(t, n, "the disk is full: 320 MiB have to be free in /data")
		setFree(node.DefaultMinFree * 5 / 4)
		n.requireMining(t)
		if d := n.Disk(); d.Paused != "" || d.Free != node.DefaultMinFree*5/4 {
			t.Errorf("want a disk with free space, got %+v", d)
		}
	})
}

func TestMinFreeIsReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 400 << 20, TotalBytes: 1 << 40})
		cfg := onDisk(disk)
		n := simulate(t, cfg)
		for _, minFree := range []uint64{401 << 20, 0} {
			cfg.MinFree = minFree
			if err := n.Reload(cfg); err != nil {
				t.Fatal(err)
			}
			if minFree > 0 {
				requirePaused(t, n, "the disk is full: 502 MiB have to be free in /data")
			}
		}
		n.requireMining(t)
		if d := n.Disk(); d.MinFree != node.DefaultMinFree {
			t.Errorf("want the default of %d bytes, got %+v", node.DefaultMinFree, d)
		}
	})
}

// TestFailedWriteStopsNode checks that Run returns the reason, and that the next start has
// every block that the chain had before.
func TestFailedWriteStopsNode(t *testing.T) {
	f, mem := &full{}, vfs.NewCrashableMem()
	cfg := onDisk(errorfs.Wrap(mem, f))
	n, err := node.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- n.Run(t.Context()) }()
	nodetest.Await(t, "two blocks", func() bool { return n.Ledger().Tip().Tip.Height >= 2 })
	f.Store(true)
	if err := <-done; !errors.Is(err, store.ErrFailed) || !errors.Is(err, syscall.ENOSPC) || strings.Contains(err.Error(), "\n") {
		t.Fatalf("want one line that the disk is full, got %v", err)
	}
	last := n.Ledger().Tip().Tip
	_ = n.Close() // fails because the disk is full

	if _, err := node.Open(cfg); err == nil {
		t.Error("want the directory unusable for this process")
	}
	cfg.FS = mem.CrashClone(vfs.CrashCloneCfg{})
	again := nodetest.Start(t, cfg)
	if hash, err := again.Store().HashAt(last.Height); err != nil || hash != last.Hash {
		t.Errorf("want block %d to be %s, got %s, %v", last.Height, last.Hash, hash, err)
	}
	awaitGrowth(t, again)
}

// TestFullDiskPreventsStart checks that the error names the reason, and that the chain stays
// intact.
func TestFullDiskPreventsStart(t *testing.T) {
	f, mem := &full{}, vfs.NewCrashableMem()
	cfg := onDisk(errorfs.Wrap(mem, f))
	n := nodetest.Start(t, cfg)
	awaitGrowth(t, n)
	height := n.State().Height
	n.Stop()
	f.Store(true)
	if _, err := node.Open(cfg); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("want a full disk as the cause, got %v", err)
	}
	cfg.FS = mem.CrashClone(vfs.CrashCloneCfg{})
	if got := nodetest.Start(t, cfg).State().Height; got < height {
		t.Errorf("want at least height %d, got %d", height, got)
	}
}
