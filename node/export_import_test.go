package node_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestExportOfARunningValidatorReplacesItsLostChain(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem()
	cfg := onDisk(mem)
	self, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.Validators = chain.Validators{self: 1}
	n := nodetest.Start(t, cfg)
	nodetest.Await(t, "a final block", func() bool { return n.Ledger().Final().Height > 0 })
	var blocks, finality bytes.Buffer
	final := n.Ledger().Final()
	err = n.Export(t.Context(), &blocks, &finality, nil)
	n.Stop()
	if err := errors.Join(err, mem.RemoveAll("/data/chain"), datadir.Replace(mem, "/data/votes.old", []byte("cast"))); err != nil {
		t.Fatal(err)
	}
	d, err := node.OpenDirectory(cfg, node.Create)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if _, err := d.Import(t.Context(), &blocks, ledger.ImportOptions{Finality: &finality}); err != nil {
		t.Fatal(err)
	}
	if got := d.Ledger().Final(); got.Seq < final.Seq || fileText(t, mem, "/data/votes.old") != "cast" {
		t.Errorf("got decision %d, want at least %d and the votes as they were", got.Seq, final.Seq)
	}
}
