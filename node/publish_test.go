package node_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// heldSync is a miner whose peer has its first block, while the miner's own sync of that block has not ended.
type heldSync struct {
	cfg         node.Config
	disk        *vfs.MemFS
	miner, peer *nodetest.Node
	block       *chain.Block

	release   func(syncErr error) // ends the sync
	stop      func() error        // ends the miner, and returns the error of its Run
	submitted chan error
	followed  chan chain.Hash
	read      chan error // the result of asking the store for the block, as the API does
}

func holdSync(t *testing.T) *heldSync {
	t.Helper()
	s := &heldSync{
		cfg: nodetest.Config(), disk: vfs.NewCrashableMem(),
		submitted: make(chan error, 1), followed: make(chan chain.Hash, 1), read: make(chan error, 1),
	}
	s.peer = nodetest.Start(t, s.cfg)

	var isArmed atomic.Bool
	syncing := make(chan struct{})
	result := make(chan error, 1)
	var once sync.Once
	s.release = func(syncErr error) { once.Do(func() { result <- syncErr }) }
	s.cfg.FS = errorfs.Wrap(s.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		isLogSync := op.Kind == errorfs.OpFileSyncData && strings.HasSuffix(op.Path, ".log")
		if isLogSync && isArmed.Swap(false) {
			close(syncing)
			return <-result
		}
		return nil
	}))
	s.cfg.DataDir = "/data"
	s.cfg.Bootstrap = s.peer.Addrs()
	n, err := node.Open(s.cfg)
	succeed(t, err)
	s.miner = &nodetest.Node{Node: n}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	s.stop = sync.OnceValue(func() error {
		s.release(nil)
		cancel()
		return errors.Join(<-ended, n.Close())
	})
	t.Cleanup(func() { _ = s.stop() })
	nodetest.AwaitPeers(t, 1, s.miner, s.peer)
	nodetest.Await(t, "the mesh", func() bool { return len(n.Network().Mesh()) == 1 && len(s.peer.Network().Mesh()) == 1 })

	go func() {
		for step, err := range n.Follow(ctx, chain.Cursor{}) {
			if err == nil {
				s.followed <- step.Block.Hash
			}
			return
		}
	}()
	s.block = nextBlock(t, s.miner, "a")
	isArmed.Store(true)
	go func() { s.submitted <- n.SubmitBlock(ctx, s.block) }()
	<-syncing
	go func() {
		_, err := n.Store().Block(s.block.Hash)
		s.read <- err
	}()
	nodetest.AwaitHeight(t, 1, s.peer)
	return s
}

// requireCatchUp starts the miner again on a disk, and checks that it ends on its peer's chain.
func (s *heldSync) requireCatchUp(t *testing.T, disk *vfs.MemFS) {
	t.Helper()
	s.cfg.FS = disk
	again := nodetest.Start(t, s.cfg)
	nodetest.AwaitOneTip(t, 1, again, s.peer)
	if got := again.State().Tip; got != s.block.Hash {
		t.Errorf("want the tip %s, got %s", s.block.Hash, got)
	}
	succeed(t, again.Store().Verify(t.Context(), nil))
}

func TestMinerShowsItsBlockOnlyAfterTheSyncDuringWhichItsPeerGetsIt(t *testing.T) {
	t.Parallel()
	s := holdSync(t)
	if height := s.miner.State().Height; height != 0 || len(s.submitted)+len(s.followed)+len(s.read) > 0 {
		t.Fatalf("before the sync: height %d, %d acknowledged, %d followed, %d read", height, len(s.submitted), len(s.followed), len(s.read))
	}
	s.release(nil)
	succeed(t, <-s.submitted, <-s.read)
	if got := <-s.followed; got != s.block.Hash {
		t.Errorf("want the block %s, got %s", s.block.Hash, got)
	}
}

func TestMinerWhoseSyncFailsEndsOnTheChainOfItsNetwork(t *testing.T) {
	t.Parallel()
	s := holdSync(t)
	s.release(syscall.EIO)
	if submitErr, readErr := <-s.submitted, <-s.read; !errors.Is(submitErr, store.ErrFailed) || readErr == nil {
		t.Errorf("want a failed submission and no block, got %v and %v", submitErr, readErr)
	}
	_ = s.stop() // Run may or may not have noticed the failure by now.
	if height := s.miner.State().Height; height != 0 || len(s.followed) > 0 {
		t.Errorf("the miner has shown the block: height %d, %d followed", height, len(s.followed))
	}
	s.requireCatchUp(t, s.disk.CrashClone(vfs.CrashCloneCfg{}))
}

func TestMinerThatIsKilledBeforeItsSyncEndsOnTheChainOfItsNetwork(t *testing.T) {
	for name, unsyncedPercent := range map[string]int{"the block is lost": 0, "the block is written": 100} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := holdSync(t)
			disk := s.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: unsyncedPercent, RNG: rand.New(rand.NewPCG(1, 2))})
			succeed(t, s.stop()) // This only changes the old disk.
			s.requireCatchUp(t, disk)
		})
	}
}
