package node_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/ending/endingtest"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestSoleValidatorEndsItsLedger(t *testing.T) {
	cfg := endingtest.Config()
	cfg.DataDir = t.TempDir()
	n := nodetest.Start(t, cfg)
	last := endingtest.End(t, n.Node)

	record := n.Rules().Sign(chain.Transaction{From: chain.AddressOf(endingtest.Key[32:]), Nonce: 1, Data: "too late"}, endingtest.Key.Seed())
	if err := n.SubmitTransaction(t.Context(), record); !errors.Is(err, ending.ErrEnded) {
		t.Errorf("want a refusal because of the end, got %v", err)
	}
	n.Stop()
	if marked := ending.ReadMarker(cfg.DataDir); marked == nil || *marked != last {
		t.Errorf("want a marker with %+v, got %+v", last, marked)
	}
}

// The export of a permissioned ledger has no member list, without which a node does not start otherwise.
func TestExportOfAPermissionedLedgerStartsUnderAnotherKey(t *testing.T) {
	cfg := endingtest.Config()
	cfg.Params.Reward = 0
	cfg.Params.Organisations = map[string]chain.Address{"north": chain.AddressOf(bytes.Repeat([]byte{7}, 32))}
	cfg.Params.Allocations = map[chain.Address]uint64{defaults.ClosedMark: 1}
	cfg.MembersOnly = true
	n := nodetest.Start(t, cfg)
	last := endingtest.End(t, n.Node)
	var blocks, finality bytes.Buffer
	if err := n.Export(t.Context(), &blocks, &finality, nil); err != nil {
		t.Fatal(err)
	}

	cfg.DataDir = t.TempDir()
	cfg.NodeSigner = nil
	cfg.MembersOnly = false
	importWith := func(opts ledger.ImportOptions) {
		d, err := node.OpenDirectory(cfg, node.Create)
		if err != nil {
			t.Fatal(err)
		}
		_, err = d.Import(t.Context(), bytes.NewReader(blocks.Bytes()), opts)
		if err := errors.Join(err, d.Close()); err != nil {
			t.Fatal(err)
		}
	}
	importWith(ledger.ImportOptions{})
	if _, err := node.Open(cfg); err == nil || !strings.Contains(err.Error(), "import it again with its .finality file") {
		t.Fatalf("want an error that names the missing certificates, got %v", err)
	}
	importWith(ledger.ImportOptions{Finality: &finality})
	heir := nodetest.Start(t, cfg)
	if got := ending.LastBlock(heir.Ledger()); got == nil || *got != last || !node.Healthy(heir.Checks()) {
		t.Errorf("want a healthy node with the last block %+v, got %+v and %+v", last, got, heir.Checks())
	}
	if !heir.Admission().Members().Waiting() {
		t.Error("the node admits strangers")
	}
}

func TestArchiveIsReadyOnAFullDisk(t *testing.T) {
	cfg := endingtest.Config()
	cfg.DataDir = t.TempDir()
	n := nodetest.Start(t, cfg)
	endingtest.End(t, n.Node)
	n.Stop()

	cfg.MinFree = 1 << 60
	n = nodetest.Start(t, cfg)
	code, _ := n.Behind(t.Context())
	if !node.Healthy(n.Checks()) || code != "" || n.Disk().Paused != "" || len(n.Notes()) > 0 {
		t.Errorf("got the checks %+v, the code %q, the disk %+v and the notes %+v", n.Checks(), code, n.Disk(), n.Notes())
	}
}
