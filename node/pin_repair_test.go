package node_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestRepairEndsOnAPinnedBranchThatIsShorterThanTheDamagedOne(t *testing.T) {
	t.Parallel()
	d := newDamaged(t)
	pinned := blockWith(d.peer.Rules().GenesisState(), "pinned")
	d.must(d.cfg.FS.Remove(d.newest("marker.manifest")))
	d.cfg.Trust = pinned.Hash
	inMemory := d.cfg
	inMemory.FS = nil
	inMemory.DataDir = ""
	source := nodetest.Start(t, inMemory)
	d.must(source.SubmitBlock(t.Context(), pinned))

	d.cfg.Bootstrap = slices.Concat(source.Addrs(), d.peer.Addrs())
	n := nodetest.Start(t, d.cfg)
	nodetest.Await(t, "the end of the repair", func() bool { return n.Refetching() == "" })
	if tip := n.Ledger().Tip().Tip; tip.Hash != pinned.Hash {
		t.Errorf("the repair has ended at block %d", tip.Height)
	}
}

// The damaged store has followed this pin, so its tip is on the pinned chain.
func TestRepairBesideAnOldPinStillWaitsForTheLostTip(t *testing.T) {
	t.Parallel()
	d := newDamaged(t)
	var err error
	d.cfg.Trust, err = d.peer.Store().HashAt(1)
	d.must(err)
	pinAtStart(t, d.cfg)
	d.must(d.cfg.FS.Remove(d.newest("marker.manifest")))
	d.cfg.Bootstrap = []string{"/ip4/127.0.0.1/tcp/1"}
	n := nodetest.Start(t, d.cfg)
	first, err := d.peer.Store().Block(d.cfg.Trust)
	d.must(errors.Join(err, n.SubmitBlock(t.Context(), first)))
	n.Stop()
	if why := nodetest.Start(t, d.cfg).Refetching(); !strings.Contains(why, "up to block 3") {
		t.Errorf("got %q", why)
	}
}

func TestFlippedBitInTheRefusedBranchIsRepairedInPlace(t *testing.T) {
	t.Parallel()
	d := newDamaged(t)
	pinned := blockWith(d.peer.Rules().GenesisState(), "pinned")
	n := nodetest.Open(t, d.cfg)
	random := rand.New(rand.NewPCG(1, 2))
	var noise strings.Builder
	for noise.Len() < 30_000 { // It cannot be compressed much, and so takes nearly all of the table.
		fmt.Fprintf(&noise, "%x", random.Uint64())
	}
	tx := n.Rules().Sign(chain.Transaction{Data: noise.String()}, make([]byte, 32))
	b := blockWith(n.Ledger().Tip(), "", tx)
	d.must(errors.Join(n.SubmitBlock(t.Context(), b), d.peer.SubmitBlock(t.Context(), b)))
	_, err := n.Backup(t.Context(), "/flushed", nil)
	d.must(errors.Join(err, n.Close()))
	d.flipMiddleOf(d.newest(".sst"))
	n = nodetest.Open(t, d.cfg)
	d.must(errors.Join(n.SubmitBlock(t.Context(), pinned), n.Close()))

	d.cfg.Trust = pinned.Hash
	alone, err := node.Open(d.cfg)
	d.must(err)
	if !alone.Ledger().LacksPin() {
		t.Fatal("the damage does not keep the node from the pinned branch")
	}
	d.must(alone.Close())
	d.cfg.Bootstrap = d.peer.Addrs()
	repaired := nodetest.Start(t, d.cfg)
	if why := repaired.Refetching(); why != "" {
		t.Fatalf("the only copy of the pinned block was set aside: %s", why)
	}
	d.must(repaired.AwaitPin(t.Context()))
}

func TestOnlyCopyOfThePinnedBranchIsTakenFromAStoreThatDoesNotOpen(t *testing.T) {
	t.Parallel()
	d := newDamaged(t)
	genesis := d.peer.Rules().GenesisState()
	first := blockWith(genesis, "pinned")
	pinned := blockWith(genesis.Extend(&first.Header), "pinned")
	n := nodetest.Open(t, d.cfg)
	d.must(errors.Join(n.SubmitBlock(t.Context(), first), n.SubmitBlock(t.Context(), pinned), n.Close()))

	other := d.cfg // A store does not open if it lacks the block that the file TIP names.
	other.DataDir = "/other"
	elsewhere := nodetest.Start(t, other)
	addEmptyBlock(t, elsewhere)
	elsewhere.Stop()
	d.must(d.cfg.FS.Rename("/other/chain/TIP", "/data/chain/TIP"))

	d.cfg.Trust = pinned.Hash
	d.cfg.Bootstrap = d.peer.Addrs()
	repaired := nodetest.Start(t, d.cfg)
	nodetest.Await(t, "the end of the repair", func() bool { return repaired.Refetching() == "" })
	names, err := d.cfg.FS.List("/data")
	d.must(err)
	isKept := slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "chain.damaged-") })
	if tip := repaired.Ledger().Tip().Tip; tip.Hash != pinned.Hash || !isKept {
		t.Errorf("want the pinned block and the damaged chain, got block %d and %q", tip.Height, names)
	}
}

func TestBlocksAboveThePinAreTakenFromAStoreThatWasSetAside(t *testing.T) {
	t.Parallel()
	d := newDamaged(t)
	var err error
	d.cfg.Trust, err = d.peer.Store().HashAt(1)
	d.must(err)
	pinAtStart(t, d.cfg)
	d.must(d.cfg.FS.Rename("/data/chain", "/data/chain.before-repair"))
	n := nodetest.Start(t, d.cfg)
	nodetest.Await(t, "the end of the repair", func() bool { return n.Refetching() == "" })
	if height := n.Ledger().Tip().Tip.Height; height != d.height {
		t.Errorf("the repair has ended at block %d", height)
	}
}

func (d *damaged) flipMiddleOf(file string) {
	f, err := d.cfg.FS.OpenReadWrite(file, vfs.WriteCategoryUnspecified)
	d.must(err)
	info, err := f.Stat()
	d.must(err)
	one := make([]byte, 1)
	_, errRead := f.ReadAt(one, info.Size()/2)
	one[0] ^= 1
	_, errWrite := f.WriteAt(one, info.Size()/2)
	d.must(errors.Join(errRead, errWrite, f.Sync(), f.Close()))
}
