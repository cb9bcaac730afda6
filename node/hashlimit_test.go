package node

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/hashlimitfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

func TestNodeReportsItsLimitOfTheHashrateEvenWithoutAMiner(t *testing.T) {
	for _, mine := range []bool{true, false} {
		cfg := DefaultConfig()
		cfg.MDNS = false
		cfg.Mine = mine
		cfg.MatchHashrate = true
		cfg.FS = vfs.NewMem()
		cfg.DataDir = "/data"
		if err := cfg.FS.MkdirAll(cfg.DataDir, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := datadir.Replace(cfg.FS, cfg.FS.PathJoin(cfg.DataDir, hashlimitfile.Name), []byte("5\n")); err != nil {
			t.Fatal(err)
		}
		n, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Close() })
		if got := n.MaxHashrate(); got != 5 {
			t.Errorf("mining %t: want the saved limit of 5, got %g", mine, got)
		}
		cfg.MatchHashrate = false
		for _, given := range []float64{7, 0} {
			cfg.MaxHashrate = given
			if err := n.Reload(cfg); err != nil || n.MaxHashrate() != given {
				t.Errorf("mining %t: want the operator's limit of %g, got %g, %v", mine, given, n.MaxHashrate(), err)
			}
		}
	}
}
