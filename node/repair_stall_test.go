package node_test

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// addTables adds tables to level 0 that overlap all others. They only delete keys that no store has.
func (d *damaged) addTables(count int) {
	db, err := pebbledb.Open(d.cfg.FS, "/data/chain", pebbledb.Options{Tune: func(o *pebble.Options) {
		o.DisableAutomaticCompactions = true
		o.DisableTableStats = true
		o.L0StopWritesThreshold = 1000
	}})
	d.must(err)
	for range count {
		d.must(errors.Join(db.Delete([]byte{0}, pebble.NoSync), db.Delete([]byte{0xff}, pebble.NoSync), db.Flush()))
	}
	d.must(db.Close())
}

func TestNodeWhoseWritesNoLongerFitBesideDamageEndsAndRepairsAtItsNextStart(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	d := newDamaged(t)
	table := d.newest(".sst")
	d.addTables(32) // The store's writes then wait as soon as its first, small memtable is full.
	f, err := d.cfg.FS.OpenReadWrite(table, vfs.WriteCategoryUnspecified)
	d.must(err)
	_, err = f.WriteAt([]byte("damage"), 5) // The node opens without reading this block.
	d.must(errors.Join(err, f.Close()))

	// No repair can begin in the first run, as if it took longer than the writes.
	mem := d.cfg.FS.(*vfs.MemFS)
	cfg := d.cfg
	cfg.Bootstrap = d.peer.Addrs()
	cfg.FS = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpMkdirAll && strings.Contains(op.Path, "chain.repair") {
			return syscall.ENOSPC
		}
		return nil
	}))
	n, err := node.Open(cfg)
	d.must(err)
	ended := make(chan error, 1)
	go func() { ended <- n.Run(t.Context()) }()
	for len(ended) == 0 {
		if d.height++; d.height > 100 {
			t.Fatalf("all writes fit, and the store's check is %+v", storeCheck(&nodetest.Node{Node: n}))
		}
		tx := n.Rules().Sign(chain.Transaction{Data: strings.Repeat("text ", 6000), Nonce: d.height - 4}, make([]byte, 32))
		d.must(d.peer.SubmitTransaction(t.Context(), tx))
		b, _, err := d.peer.Ledger().Template(tx.From, "")
		d.must(err)
		b.Hash = b.ComputeHash()
		d.must(d.peer.SubmitBlock(t.Context(), chain.NewBlock(b.Header, b.Transactions)))
		nodetest.Await(t, "the block or the end of the node", func() bool { return len(ended) > 0 || n.Ledger().Tip().Tip.Height == d.height })
	}
	if err := <-ended; !errors.Is(err, store.ErrFailed) || !errors.Is(err, store.ErrDamaged) {
		t.Fatalf("the node has ended with %v", err)
	}
	d.must(n.Close())

	// The failed database keeps its lock until the process ends, so the next start gets a copy of the files.
	d.cfg.FS = vfs.NewMem()
	_, err = vfs.Clone(mem, d.cfg.FS, "/data", "/data")
	d.must(err)
	d.cfg.Bootstrap = cfg.Bootstrap
	again := nodetest.Start(t, d.cfg)
	nodetest.AwaitHeight(t, d.height, again)
	nodetest.Await(t, "the repair", func() bool { return storeCheck(again).OK })
	d.must(again.Verify(t.Context(), nil))
}
