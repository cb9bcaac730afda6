package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/ending/endingtest"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
	"github.com/lp2pnode/lp2pnode/internal/termtest"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestLedgerIsReopenedInATerminalOnlyAfterAYes(t *testing.T) {
	cfg := endingtest.Config()
	cfg.NodeSigner = nil
	cfg.DataDir = t.TempDir()
	own, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Params.Validators = chain.Validators{own: 1}
	n := nodetest.Start(t, cfg)
	endingtest.End(t, n.Node)
	n.Stop()
	d := &desk{t: t, env: []string{"LP2P_DATA_DIR=" + cfg.DataDir, "XDG_DATA_HOME=" + t.TempDir()}, dir: t.TempDir()}
	d.want("validator recover --reopen --validator nobody --out @file", exitUsage, "--validator: ")
	d.want("validator recover --reopen --validator "+string(own)+" --out @file", exitSuccess, `after block \d+, 1 validator finalizes`)
	if info, err := os.Stat(filepath.Join(d.dir, "file")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("want a private file, because it has a block of the store, got %v and %v", info, err)
	}

	for _, c := range []struct {
		answer   string
		status   int
		hasEnded bool
	}{{"", exitFailure, true}, {"y", exitSuccess, false}} {
		keyboard, terminal := termtest.Open(t)
		if _, err := io.WriteString(keyboard, c.answer+"\n"); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		status := run(t.Context(), []string{"validator", "recover", filepath.Join(d.dir, "file")}, d.env, terminal, &out, terminal)
		if hasEnded := ending.ReadMarker(cfg.DataDir) != nil; status != c.status || hasEnded != c.hasEnded {
			t.Fatalf("after the answer %q, got status %d and ended = %t: %s", c.answer, status, hasEnded, &out)
		}
		if advisesExpulsion := strings.Contains(out.String(), "lp2pnode expel ADDRESS --recovery "); advisesExpulsion == c.hasEnded {
			t.Errorf("want the advice to expel the stolen keys only once the ledger is reopened, got %s", &out)
		}
	}
	// Adopting the file again reopens nothing, so it gives neither a warning nor advice about receipts.
	d.want("validator recover @file", exitSuccess, `^adopted recovery [^\n]*\nStart the node again[^\n]*\n$`)

	n = nodetest.Start(t, cfg)
	earlier := recoveries.Adopted(n.Ledger().Rules())
	endingtest.End(t, n.Node)
	n.Stop()
	d.want("validator recover --reopen --validator "+string(own)+" --out @second", exitSuccess, "wrote")
	d.want("validator recover @second", exitSuccess, "expel ADDRESS --recovery "+earlier[0].String()+",[0-9a-f]{64}\n")
}
